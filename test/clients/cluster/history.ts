// What one load client was told by the brokers, and the checks of that against the topic's final content.
//
// A load client is a program `BOOTSTRAP NAME PARTITIONS [CA_FILE USER PASSWORD]`. It sends a few numbered records a
// second to each partition of topic NAME, reads them in group NAME, commits what it has read, and prints:
//
//   ack PARTITION OFFSET VALUE      read PARTITION OFFSET VALUE      commit PARTITION NEXT_OFFSET
//
// The offset of an `ack` is negative if the broker has responded with DUPLICATE_SEQUENCE_NUMBER.
//
// The Java client also reads its topic in a share group, and writes each transaction's number to every partition of
// topic NAME-transactions:
//
//   shared PARTITION OFFSET VALUE      committed NUMBER      aborted NUMBER      failed VALUE: ERROR

import assert from 'node:assert/strict'

export const PARTITIONS = 3
/** A header of the kafkajs client's records, by which a search of the disks tells whether they are encrypted. */
export const MARKER = 'readable-unless-encrypted'

/** For each partition, the values by offset in ascending order. */
export type Content = readonly Map<number, string>[]

export const emptyContent = (): Content => Array.from({ length: PARTITIONS }, () => new Map())

export class History {
  readonly acknowledged = emptyContent()
  readonly acknowledgedWithoutOffset: { readonly partition: number; readonly value: string }[] = []
  readonly read = emptyContent()
  readonly shared = emptyContent()
  readonly committedOffsets: number[] = Array.from({ length: PARTITIONS }, () => 0)
  readonly committedTransactions: number[] = []
  readonly abortedTransactions: number[] = []
  /** Contradictions that show without the final content. */
  readonly violations: string[] = []

  /** Returns false for a line that is no event. */
  record(line: string): boolean {
    if (/^failed \d+: /.test(line)) this.violations.push(line)
    const [, kind, first, second, value] = /^([a-z]+) (\d+)(?: (-?\d+)(?: (\d+))?)?$/.exec(line) ?? []
    const [partition, offset] = [Number(first), Number(second)]
    if (kind === 'ack' && offset < 0) this.acknowledgedWithoutOffset.push({ partition, value: value! })
    else if (kind === 'ack') this.#set(this.acknowledged, partition, offset, value!, line)
    else if (kind === 'shared') this.#set(this.shared, partition, offset, value!, line)
    else if (kind === 'commit') this.committedOffsets[partition] = offset
    else if (kind === 'committed') this.committedTransactions.push(Number(first))
    else if (kind === 'aborted') this.abortedTransactions.push(Number(first))
    else if (kind !== 'read') return false
    else {
      const committed = this.committedOffsets[partition]!
      if (offset < committed) this.violations.push(`${line}: below the committed offset ${committed}`)
      this.#set(this.read, partition, offset, value!, line)
    }
    return true
  }

  #set(content: Content, partition: number, offset: number, value: string, line: string): void {
    const earlier = content[partition]!.get(offset) ?? value
    if (earlier !== value) this.violations.push(`${line}: that offset had the value ${earlier}`)
    content[partition]!.set(offset, value)
  }
}

/** What `wanted` has and `actual` lacks or has otherwise. */
export function missing(wanted: Content, actual: Content): string[] {
  return wanted.flatMap((values, partition) =>
    [...values]
      .filter(([offset, value]) => actual[partition]!.get(offset) !== value)
      .map(([offset, value]) => `${partition}@${offset}: ${value}, found ${actual[partition]!.get(offset)}`),
  )
}

export function assertNone(what: string, findings: readonly string[]): void {
  assert.ok(findings.length === 0, `${findings.length} ${what}:\n${findings.slice(0, 10).join('\n')}`)
}

export function checkRecords(history: History, log: Content, isIdempotent: boolean): void {
  assertNone('contradictions', history.violations)
  assertNone('acknowledged records are not in the log', missing(history.acknowledged, log))
  const values = log.map((byOffset) => new Set(byOffset.values()))
  const lost = history.acknowledgedWithoutOffset.filter(({ partition, value }) => !values[partition]!.has(value))
  assertNone(
    'records that were called duplicates are not in the log',
    lost.map(({ value }) => value),
  )
  assertNone('consumed records are not in the log', [...missing(history.read, log), ...missing(history.shared, log)])
  if (isIdempotent) assertNone('records are duplicated or out of order', log.flatMap(disorder))
}

/** `log` is as a read_committed consumer sees it. */
export function checkTransactions({ committedTransactions, abortedTransactions }: History, log: Content): void {
  assertNone('transactional records are duplicated or out of order', log.flatMap(disorder))
  // The markers of a later transaction may have reached only some partitions when they were read.
  const last = committedTransactions.at(-1)!
  const [visible, ...others] = log.map((values) => [...values.values()].map(Number).filter((number) => number <= last))
  for (const other of others) assert.deepEqual(other, visible, 'a transaction is visible in only some partitions')
  const numbers = new Set(visible)
  assertNone('committed transactions are lost', committedTransactions.filter((one) => !numbers.has(one)).map(String))
  assertNone('aborted transactions are visible', abortedTransactions.filter((one) => numbers.has(one)).map(String))
}

function disorder(values: Map<number, string>, partition: number): string[] {
  const entries = [...values]
  return entries
    .filter(([, value], index) => index > 0 && Number(value) <= Number(entries[index - 1]![1]))
    .map(([offset, value]) => `${partition}@${offset}: ${value}`)
}
