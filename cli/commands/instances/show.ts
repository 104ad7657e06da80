// milena instances list | describe | usage

import type { Command } from 'commander'
import type { TopicList } from '../../../service/api/dms/instances/kafka/topics.ts'
import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import type { Cell } from '../../output/table.ts'
import { sizeText } from '../../output/units.ts'
import { restClient } from '../../rest/rest-client.ts'
import { findInstance, type InstanceRef, listInstances, statusText } from './api.ts'

const MIB = 1024 ** 2
const GIB = 1024 ** 3
/** A sample that is older does not describe the present. */
const RECENT_MS = 300_000

const bandwidthOf = ({ specification }: Instance): number => Number.parseInt(specification, 10) * MIB

export function registerShow(instances: Command, context: Context): void {
  const { output } = context

  instances
    .command('list')
    .alias('ls')
    .description("List the project's instances")
    .action(async () => {
      const rows = await listInstances(await restClient(context))
      output.result(rows, () => {
        output.table(
          rows,
          [
            ['NAME', (row) => row.name],
            ['STATUS', (row) => row.status],
            ['BROKERS', (row) => row.node_num],
            ['BANDWIDTH', (row) => `${sizeText(bandwidthOf(row))}/s`, 'right'],
            ['STORAGE', (row) => `${row.total_storage_space} GiB`, 'right'],
            ['SECURITY', (row) => row.kafka_security_protocol],
            ['BOOTSTRAP', (row) => row.kafka_private_connect_address || null],
          ],
          'There are no instances. Create one with: milena instances create NAME',
        )
        for (const row of rows) if (row.status_reason !== undefined) output.note(`${row.name} is ${statusText(row)}`)
      })
    })

  instances
    .command('describe')
    .description('Show an instance, and how to connect to it')
    .argument('<instance>')
    .action(async (name: string) => {
      const { instance } = await findInstance(context, name)
      output.result(instance, () => output.fields(describe(instance)))
    })

  instances
    .command('usage')
    .description('Compare the storage, partitions and bandwidth in use with what was ordered')
    .argument('<instance>')
    .action(async (name: string) => printUsage(context, await findInstance(context, name)))
}

export function connectionFields(instance: Instance): (readonly [string, Cell])[] {
  const address = [
    ['Bootstrap', instance.kafka_private_connect_address || null],
    ['Protocol', instance.kafka_security_protocol],
  ] as const
  if (instance.access_user === '') return [...address]
  return [
    ...address,
    ['Mechanisms', instance.sasl_enabled_mechanisms],
    ['User', instance.access_user],
    ['HTTP access', instance.rest_connect_address],
  ]
}

const describe = (instance: Instance): (readonly [string, Cell])[] => [
  ['Name', instance.name],
  ['Id', instance.instance_id],
  ['Description', instance.description || null],
  ['Status', statusText(instance)],
  ...connectionFields(instance),
  ['Brokers', instance.node_num],
  ['Zones', instance.available_zones],
  ['Bandwidth', `${sizeText(bandwidthOf(instance))}/s`],
  ['Partitions', instance.partition_num],
  ['Storage', `${instance.total_storage_space} GiB`],
  ['When full', instance.retention_policy === 'time_base' ? 'delete the oldest records' : 'reject producers'],
  ['Encrypted', instance.disk_encrypted],
  ['Creates topics', instance.enable_auto_topic],
  ['Created', new Date(Number(instance.created_at)).toISOString()],
]

async function printUsage({ output }: Context, found: InstanceRef): Promise<void> {
  const { rest, instance, path } = found
  if (instance.kafka_private_connect_address === '' || instance.status === 'CREATEFAILED') {
    throw new CommandFailure(`the instance ${instance.name} is ${statusText(instance)}`)
  }
  const [topics, bytesIn, bytesOut] = await Promise.all([
    rest.call<TopicList>('GET', `${path}/topics`, { query: { limit: 1 } }),
    latestValue(found, 'instance_bytes_in_rate'),
    latestValue(found, 'instance_bytes_out_rate'),
  ])
  const usage = {
    storage_bytes: { used: instance.used_storage_bytes ?? null, limit: instance.total_storage_space * GIB },
    partitions: { used: topics.max_partitions - topics.remain_partitions, limit: topics.max_partitions },
    bytes_in_per_second: { used: bytesIn, limit: bandwidthOf(instance) },
    bytes_out_per_second: { used: bytesOut, limit: bandwidthOf(instance) },
  }
  const rateText = (rate: number) => `${sizeText(rate)}/s`
  const rows = [
    { label: 'storage', ...usage.storage_bytes, text: sizeText },
    { label: 'partitions', ...usage.partitions, text: String },
    { label: 'bandwidth in', ...usage.bytes_in_per_second, text: rateText },
    { label: 'bandwidth out', ...usage.bytes_out_per_second, text: rateText },
  ]
  output.result(usage, () => {
    output.table(rows, [
      ['RESOURCE', ({ label }) => label],
      ['USED', ({ used, text }) => (used === null ? null : text(used)), 'right'],
      ['ORDERED', ({ limit, text }) => text(limit), 'right'],
      ['SHARE', ({ used, limit }) => (used === null ? null : `${((100 * used) / limit).toFixed(1)} %`), 'right'],
    ])
    output.note(
      `Bandwidth is the average of the last whole minute${bytesIn === null ? ', and has no sample yet' : ''}.`,
    )
  })
}

/** From Cloud Eye; null without a recent sample. */
async function latestValue({ rest, instance }: InstanceRef, metric: string): Promise<number | null> {
  const series = { namespace: 'SYS.DMS', metric_name: metric, 'dim.0': `kafka_instance_id,${instance.instance_id}` }
  const query = { ...series, from: Date.now() - RECENT_MS, to: Date.now() + RECENT_MS, period: 1, filter: 'average' }
  const path = `${(await rest.projectPath()).replace('/v2/', '/V1.0/')}/metric-data`
  const { datapoints } = await rest.call<{ datapoints: { average: number }[] }>('GET', path, { query })
  return datapoints.at(-1)?.average ?? null
}
