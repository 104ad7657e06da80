// milena clients: who is connected to the cluster and how busy, who uses old versions, and who was refused.

import { type Command, Option } from 'commander'
import { type ListedClient, listClients } from '../../client/admin/clients.ts'
import { bytesPerSecond } from '../../protocol/messages/cluster/describe-clients.ts'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import type { Output } from '../output/output.ts'
import { sizeText, timeText } from '../output/units.ts'

const MEASURES = {
  bytes: bytesPerSecond,
  requests: (row: ListedClient) => row.requestsPerSecond,
  throttled: (row: ListedClient) => row.throttledMs,
}

interface Flags {
  readonly old?: boolean
  readonly refused?: boolean
  readonly all?: boolean
  readonly sort: keyof typeof MEASURES
}

export function register(command: Command, context: Context): void {
  examples(command, 'milena clients', 'milena clients --old --json', 'milena clients alice --refused')
    .argument('[search]', 'Only clients with this text in their client id, software, user or address')
    .option('--old', 'Only clients that have used request versions which Kafka 4 has dropped')
    .option('--refused', 'Only clients that were refused')
    .option('--all', 'Also the connections of brokers, and those that have sent no request')
    .addOption(
      new Option('--sort <by>', 'Sort by this, the highest first').choices(Object.keys(MEASURES)).default('bytes'),
    )
    .action(async (search: string | undefined, { old = false, refused = false, all = false, sort }: Flags) => {
      const { output } = context
      const filter = { search: search ?? '', onlyOld: old, onlyRefused: refused, includeAll: all }
      const { clients, failures, truncatedBrokers } = await listClients(await context.kafka(), filter)
      clients.sort((a, b) => MEASURES[sort](b) - MEASURES[sort](a))
      const unavailableBrokers = failures.map(({ brokerId, error }) => ({ id: brokerId, reason: error.message }))
      output.result(snakeCase({ clients, unavailableBrokers, truncatedBrokers }), () => print(output, clients))
      for (const { id, reason } of unavailableBrokers) output.warn(`the clients of broker ${id} are missing: ${reason}`)
      for (const id of truncatedBrokers) output.warn(`broker ${id} has had more clients than it can list`)
    })
}

function print(output: Output, clients: readonly ListedClient[]): void {
  const who = [
    ['CLIENT-ID', (row: ListedClient) => row.clientId],
    ['USER', (row: ListedClient) => row.user],
    ['ADDRESS', (row: ListedClient) => row.address],
  ] as const
  output.table(
    clients,
    [
      ...who,
      ['IN/S', (row) => sizeText(row.bytesInPerSecond), 'right'],
      ['OUT/S', (row) => sizeText(row.bytesOutPerSecond), 'right'],
      ['REQUESTS/S', (row) => row.requestsPerSecond.toFixed(1), 'right'],
      ['THROTTLED', (row) => (row.throttledMs === 0 ? null : `${(row.throttledMs / 1000).toFixed(1)} s`), 'right'],
      ['SOFTWARE', (row) => row.softwareName],
      ['VERSION', (row) => row.softwareVersion],
      ['CONNECTIONS', (row) => row.connections],
      ['REFUSED', (row) => row.refusals.reduce((sum, { count }) => sum + count, 0)],
      ['OLD-VERSIONS', (row) => row.oldVersions.map(({ api, version }) => `${api}:v${version}`).sort()],
    ],
    'No client matches.',
  )
  const refusals = clients.flatMap((client) => client.refusals.map((refusal) => ({ ...client, ...refusal })))
  if (refusals.length === 0) return
  output.line()
  output.table(refusals, [
    ...who,
    ['REFUSED', (row) => row.count],
    ['LAST', (row) => timeText(row.lastAtMs)],
    ['KIND', (row) => row.kind],
    ['REASON', (row) => row.reason],
  ])
}
