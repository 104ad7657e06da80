// One build's turn on the data of a single node. A case runs in a sandbox, so its paths and ports are always the same.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { refuse, run } from '../../clients/harness.ts'
import { CURRENT, commandOf, serve, stop } from '../builds.ts'
import { Client } from '../client.ts'
import { serviceDataProperties } from '../service-data.ts'

export interface Release {
  readonly checkout: string
  /** Such as 7 for 0.7. */
  readonly number: number
}

/** The files that `write` leaves in the working directory, and its result, make a fixture. `check` gets both back. */
export interface Case<Expected = unknown> {
  /** The number of the first release that stores this. */
  readonly since: number
  write(release: Release): Promise<Expected>
  check(expected: Expected): Promise<void>
}

const SERVICE_PORT = 25_000
export const serviceOf = (id: number) => `127.0.0.1:${SERVICE_PORT + id}`
export const SERVICE = serviceOf(1)

export const SETTINGS = [
  ...['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].map((of) => `${of}.num.partitions=1`),
  // No member is timed out on a slow machine, and none waits for its assignment.
  'group.consumer.session.timeout.ms=900000',
  'group.consumer.max.session.timeout.ms=900000',
  'group.share.assignment.interval.ms=0',
]

export const milena = (checkout: string, ...words: string[]) => run(process.execPath, [commandOf(checkout), ...words])

export const withService = (id = 1) => serviceDataProperties('.', serviceOf(id), SERVICE_PORT)

export function withBackups(bucket = 'bucket'): string[] {
  mkdirSync(bucket, { recursive: true })
  return ['milena.backup.enable=true', `milena.remote.url=${pathToFileURL(bucket)}`]
}

export async function withBroker<T>(
  checkout: string,
  data: string,
  signal: NodeJS.Signals,
  use: (client: Client, bootstrap: string) => Promise<T>,
  settings: readonly string[] = [],
): Promise<T> {
  // A release uses its journal from the first fsync on.
  const journal = checkout === CURRENT ? [] : ['milena.journal.after.syncs=0']
  const listen = settings.some((one) => one.startsWith('listeners=')) ? [] : ['--listen', '127.0.0.1:0']
  const broker = await serve(checkout, [...listen, '--data', data, ...SETTINGS, ...journal, ...settings], '.')
  try {
    const result = await use(await Client.connect(broker.port), `127.0.0.1:${broker.port}`)
    const exitCode = await stop(broker, signal)
    if (signal === 'SIGTERM') assert.equal(exitCode, 0)
    refuse(broker.child.output, /^\S+ ERROR /)
    return result
  } catch (error) {
    process.stderr.write(broker.child.output)
    throw error
  } finally {
    await stop(broker, 'SIGKILL')
  }
}
