// The idempotency token of a copy to another partition (broker/delivery/copy/target.ts). The share state stores it.

/** The right to append one batch. It also says how to find that batch later. */
export interface CopyToken {
  readonly topicId: string
  readonly index: number
  readonly leaderEpoch: number
  readonly producerId: bigint
  readonly sequence: number
  /** The batch lies at or after this offset. */
  readonly offset: number
}

/** The form in calls and in the share state. It begins with its version. */
export const formatToken = ({ topicId, index, leaderEpoch, producerId, sequence, offset }: CopyToken): string =>
  [1, topicId, index, leaderEpoch, producerId, sequence, offset].join(':')

/** null for another version. */
export function parseToken(text: string): CopyToken | null {
  if (!/^1:[\w-]+(:\d{1,19}){5}$/.test(text)) return null
  const [, topicId = '', index, leaderEpoch, producerId = '', sequence, offset] = text.split(':')
  const place = { topicId, index: Number(index), leaderEpoch: Number(leaderEpoch), offset: Number(offset) }
  return { ...place, producerId: BigInt(producerId), sequence: Number(sequence) }
}

/** Begins the stored token of a run whose copy is the result of its job. */
export const FINISHING = 'result:'
