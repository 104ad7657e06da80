// One build's turn on a single node's data directory, and the ways in which such a turn can end.

import assert from 'node:assert/strict'
import { globSync, readFileSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { refuse } from '../clients/harness.ts'
import { serve, stop } from './builds.ts'
import { Client } from './client.ts'

const SETTINGS = [
  ...['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].map((of) => `${of}.num.partitions=1`),
  // No member is timed out on a slow machine, and none waits for its assignment.
  'group.consumer.session.timeout.ms=900000',
  'group.consumer.max.session.timeout.ms=900000',
  'group.share.assignment.interval.ms=0',
  // The journal is used from the first fsync on.
  'milena.journal.after.syncs=0',
]

export interface Ending {
  readonly name: string
  readonly signal: NodeJS.Signals
  readonly afterwards?: (data: string) => void
}

export const ENDINGS: readonly Ending[] = [
  { name: 'a clean stop', signal: 'SIGTERM' },
  { name: 'kill -9', signal: 'SIGKILL' },
  { name: 'a power failure that leaves records in the journal alone', signal: 'SIGKILL', afterwards: loseUnsynced },
]

export async function withBroker<T>(
  checkout: string,
  data: string,
  signal: NodeJS.Signals,
  use: (client: Client, bootstrap: string) => Promise<T>,
  settings: readonly string[] = [],
  expectedError?: RegExp,
): Promise<T> {
  const words = ['--listen', '127.0.0.1:0', '--data', data, ...SETTINGS, ...settings]
  const broker = await serve(checkout, words, dirname(data))
  try {
    const result = await use(await Client.connect(broker.port), `127.0.0.1:${broker.port}`)
    const exitCode = await stop(broker, signal)
    if (signal === 'SIGTERM') assert.equal(exitCode, 0)
    refuse(broker.child.lines.filter((line) => !expectedError?.test(line)).join('\n'), /^\S+ ERROR /)
    return result
  } finally {
    await stop(broker, 'SIGKILL')
  }
}

/**
 * kill -9 spares the page cache, and a power failure does not. This cuts from each segment the trailing batches that
 * are in the journal: the broker had not fsynced them in the segment.
 */
function loseUnsynced(data: string): void {
  const journal = Buffer.concat([0, 1].map((index) => readFileSync(join(data, `.milena-journal-${index}`))))
  const cut = new Set<string>()
  for (const path of globSync('*/*.log', { cwd: data })) {
    const batches = batchesOf(readFileSync(join(data, path)))
    const kept = batches.slice(0, batches.findLastIndex((batch) => !journal.includes(batch)) + 1)
    if (kept.length === batches.length) continue
    truncateSync(join(data, path), Buffer.concat(kept).length)
    cut.add(dirname(path))
  }
  for (const topic of ['orders', 'payments', '__consumer_offsets', '__transaction_state', '__share_group_state']) {
    assert.ok(cut.has(`${topic}-0`), `the journal holds no batch of ${topic}, so its replay would not be tested`)
  }
}

/** A batch begins with its base offset (8 bytes) and the length of the rest (4 bytes). */
function batchesOf(segment: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let start = 0; start < segment.length; start += batches.at(-1)!.length) {
    batches.push(segment.subarray(start, start + 12 + segment.readInt32BE(start + 8)))
  }
  return batches
}
