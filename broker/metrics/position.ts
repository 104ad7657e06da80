// Where a group stands in one partition.

export interface Position {
  readonly labels: { consumergroup: string; type: string; topic: string; partition: number }
  readonly offset: number
  /** The high watermark. */
  readonly endOffset: number
  /** Records above the offset that are already acknowledged: share groups acknowledge in any order. */
  readonly doneCount: number
  /** The time of the last commit of a consumer group without members. A member may be working on a new record. */
  readonly abandonedAtMs: number | null
}

export const lag = ({ offset, endOffset, doneCount }: Position): number => Math.max(0, endOffset - offset - doneCount)
