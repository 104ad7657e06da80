// The image's `kafka-broker-api-versions`, `kafka-cluster` and `kafka-metadata-quorum`, in the forms that health checks
// use. They ask only the bootstrap broker, because the addresses that are advertised for the host lead nowhere inside a
// container. bin/milena-stand-in passes the program's name as the first argument.

import { parseArgs } from 'node:util'
import { UsageError } from '../../cli/arguments.ts'
import { Context } from '../../cli/context.ts'
import { describeCluster } from '../../client/admin/cluster.ts'
import { describeVoters } from '../../client/admin/voters.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'

const TEXT = { type: 'string' } as const
const OPTIONS = {
  'bootstrap-server': { ...TEXT, short: 'b' },
  'command-config': { ...TEXT, short: 'c' },
  config: TEXT,
  status: { type: 'boolean' },
} as const

/** Each returns the lines of Kafka's output that a health check is likely to search. */
const FORMS: Readonly<Record<string, (client: KafkaClient) => Promise<string[]>>> = {
  'kafka-broker-api-versions': async (client) =>
    (await runningBrokers(client)).map(
      ({ host, port, id, rack }) => `${host}:${port} (id: ${id} rack: ${rack} isFenced: false)`,
    ),
  'kafka-cluster cluster-id': async (client) => [`Cluster ID: ${(await describeCluster(client)).clusterId}`],
  'kafka-cluster list-endpoints': async (client) => {
    const brokers = await runningBrokers(client)
    const rows = brokers.map(({ id, host, port, rack }) => [id, host, port, rack, 'unfenced', 'broker'])
    const header = ['ID', 'HOST', 'PORT', 'RACK', 'STATE', 'ENDPOINT_TYPE']
    return [header, ...rows].map((cells) => cells.map((cell) => String(cell).padEnd(10)).join(' '))
  },
  'kafka-metadata-quorum describe --status': async (client) => {
    const [{ clusterId }, voters] = await Promise.all([describeCluster(client), describeVoters(client)])
    const fields = {
      ClusterId: clusterId,
      LeaderId: voters.find(({ state }) => state === 'leader')?.id ?? -1,
      CurrentVoters: `[${voters.map(({ id }) => `{"id": ${id}}`).join(', ')}]`,
    }
    return Object.entries(fields).map(([name, value]) => `${`${name}:`.padEnd(24)}${value}`)
  },
}

const runningBrokers = async (client: KafkaClient) =>
  (await describeCluster(client)).brokers.filter(({ isFenced }) => !isFenced)

/** Returns null for a form that the image lacks. */
function parse(args: string[]) {
  try {
    const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true })
    const form = FORMS[[...positionals, ...(values.status ? ['--status'] : [])].join(' ')]
    const [bootstrap, commandConfig] = [values['bootstrap-server'], values['command-config'] ?? values.config]
    return form ? { form, options: { ...(bootstrap && { bootstrap }), ...(commandConfig && { commandConfig }) } } : null
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code?.startsWith('ERR_PARSE_ARGS')) return null
    throw error
  }
}

async function main(args: string[]): Promise<number> {
  const call = parse(args)
  if (call === null) {
    const advice = 'Use milena-health for a health check, and the milena command for anything else.'
    process.stderr.write(`${args[0]}: Milena's image has only the forms that health checks use. ${advice}\n`)
    return 2
  }
  try {
    const context = new Context()
    context.options = call.options
    process.stdout.write(`${(await call.form(await context.kafka())).join('\n')}\n`)
    return 0
  } catch (error) {
    if (!(error instanceof ClientError || error instanceof UsageError)) throw error
    process.stderr.write(`${args[0]}: ${error.message}\n`)
    return 1
  }
}

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // A reader such as `grep -q` may close the pipe early.
  if (error.code !== 'EPIPE') throw error
})
const exitCode = await main(process.argv.slice(2))
process.stdout.write('', () => process.exit(exitCode))
