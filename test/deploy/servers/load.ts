// A client that writes and reads an encrypted topic during a scenario, and must lose nothing.

import { join } from 'node:path'
import { checkRecords, emptyContent, History, PARTITIONS } from '../../clients/cluster/history.ts'
import type { Operator } from '../../clients/cluster/operator.ts'
import { Child } from '../../harness/child.ts'
import { retried, until } from '../../harness/until.ts'

/** The client knows only this mechanism, so run this command before the nodes start. */
export const ALLOW_LOAD = "sed -i 's/^sasl.enabled.mechanisms=.*/&,SCRAM-SHA-256/' prod/node-*/server.properties"

export type Load = Awaited<ReturnType<typeof startLoad>>

/** Resolves once the client has committed. One of `hosts` must always be a node. */
export async function startLoad({ cwd, asAdmin }: Operator, hosts: readonly string[]) {
  await retried(() =>
    asAdmin(`milena topics create load --partitions ${PARTITIONS} --config milena.encryption.enable=true`),
  )
  await asAdmin('echo load-secret | milena users create load --mechanism SCRAM-SHA-256')
  await asAdmin('milena acls create --principal load --producer --consumer --topic load --group load')
  const history = new History()
  const client = new Child(process.execPath, [
    ...process.execArgv,
    join(import.meta.dirname, '../../clients/cluster/kafkajs-load.ts'),
    ...[hosts.map((host) => `${host}:9092`).join(), 'load', String(PARTITIONS)],
    ...[join(cwd, 'prod/admin/ca.pem'), 'load', 'load-secret'],
  ])
  client.onLine = (line) => history.record(line)
  await client.printed(/^commit /, 120_000)

  const acknowledgedCount = () => history.acknowledged.reduce((sum, { size }) => sum + size, 0)

  /** Waits until the client has written, read and committed new records in every partition. */
  async function progress(): Promise<void> {
    const ends = history.acknowledged.map((values) => Math.max(0, ...values.keys()))
    await until('the client commits new records', () =>
      ends.every((last, at) => history.committedOffsets[at]! > last + 1),
    )
  }

  /** Stops the client, and compares what it was told with the topic. */
  async function verify(): Promise<void> {
    await client.stop('SIGKILL')
    const log = emptyContent()
    for (const line of (await asAdmin('milena consume load --until end --json 2>/dev/null')).split('\n')) {
      const { partition, offset, value } = JSON.parse(line)
      log[partition]!.set(Number(offset), String(value))
    }
    checkRecords(history, log, false)
    process.stdout.write(`    ${acknowledgedCount()} acknowledged records\n`)
  }

  return { acknowledgedCount, progress, verify }
}
