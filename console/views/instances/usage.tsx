// What an instance uses of what was ordered, with charts from Cloud Eye.

import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { api, inProject } from '../../core/api.ts'
import { formatBytes, formatCompact, formatNumber, NONE } from '../../core/format.ts'
import { href, queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Chart } from '../../ui/chart.tsx'
import { Facts, Stat, Stats, Time } from '../../ui/display.tsx'
import { Segmented } from '../../ui/fields.tsx'
import { Card, Columns, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { bandwidthOf, capacityOf, type InstanceProps, RETENTION_POLICIES } from './instance.ts'
import { Fill } from './status.tsx'
import { loadTopics } from './topics.tsx'

const POLL_MS = 15_000
const HOUR_MS = 3_600_000
/** A sample that is older does not describe the present. */
const RECENT_MS = 300_000
/** One and a half sampling periods. */
const GAP_MS = 90_000
const MIN_SPAN_MS = 600_000
const RANGES = [
  { value: '1', label: '1 hour' },
  { value: '6', label: '6 hours' },
]
const METRICS = [
  'instance_bytes_in_rate',
  'instance_bytes_out_rate',
  'instance_messages_in_rate',
  'instance_data_size',
  'group_msgs',
] as const
type Metric = (typeof METRICS)[number]

/** Values by metric and time. */
type Samples = ReadonlyMap<Metric, ReadonlyMap<number, number>>

const formatRate = (rate: number): string => `${formatBytes(rate)}/s`

async function loadSamples({ instance_id: id }: Instance, hours: number, signal: AbortSignal): Promise<Samples> {
  const range = { from: Date.now() - hours * HOUR_MS, to: Date.now() + RECENT_MS, period: 1, filter: 'average' }
  const load = async (metric: Metric) => {
    const query = { namespace: 'SYS.DMS', metric_name: metric, 'dim.0': `kafka_instance_id,${id}`, ...range }
    type Data = { datapoints: { timestamp: number; average: number }[] }
    const { datapoints } = await api<Data>('GET', inProject('/metric-data', '/V1.0'), { query, signal })
    return [metric, new Map(datapoints.map(({ timestamp, average }) => [timestamp, average]))] as const
  }
  return new Map(await Promise.all(METRICS.map(load)))
}

function latest(samples: Samples | undefined, metric: Metric): number | undefined {
  const [timeMs = 0, value] = [...(samples?.get(metric) ?? [])].at(-1) ?? []
  return Date.now() - timeMs < RECENT_MS ? value : undefined
}

function Limit(props: { label: string; used: number | undefined; limit: number; format(value: number): string }) {
  const { label, used, limit, format } = props
  const hint = <Fill label={label} share={(used ?? 0) / limit}>{`of ${format(limit)}`}</Fill>
  return <Stat label={label} value={used === undefined ? NONE : format(used)} hint={hint} />
}

const keyLink = ({ disk_encrypted_key: id }: Instance) => (
  <a href={href('/keys', { search: id })}>{id === '' ? 'With the default key' : 'With a key of the project'}</a>
)

export function Usage({ instance }: InstanceProps) {
  const { instance_id: id, status } = instance
  const hours = queryParam('hours') === '6' ? '6' : '1'
  const samples = useResource((signal) => loadSamples(instance, Number(hours), signal), [id, hours], {
    pollMs: POLL_MS,
  })
  const countPartitions = async (signal: AbortSignal) => {
    if (status !== 'RUNNING') return undefined
    const { max_partitions: limit, remain_partitions: free } = await loadTopics(instance, { limit: 1 }, signal)
    return limit - free
  }
  const partitions = useResource(countPartitions, [id, status], { pollMs: POLL_MS })
  const bandwidth = { limit: bandwidthOf(instance), format: formatRate }
  return (
    <>
      <Stats>
        <Limit label="Storage" used={instance.used_storage_bytes} limit={capacityOf(instance)} format={formatBytes} />
        <Limit label="Partitions" used={partitions.data} limit={Number(instance.partition_num)} format={formatNumber} />
        <Limit label="Bandwidth in" used={latest(samples.data, 'instance_bytes_in_rate')} {...bandwidth} />
        <Limit label="Bandwidth out" used={latest(samples.data, 'instance_bytes_out_rate')} {...bandwidth} />
      </Stats>
      <Toolbar>
        <Segmented label="Time range" options={RANGES} value={hours} onChange={(text) => setQuery({ hours: text })} />
      </Toolbar>
      <Loaded resource={samples}>{(loaded) => <Charts samples={loaded} />}</Loaded>
      <Card title="As ordered">
        <Facts
          facts={[
            ['Brokers', instance.node_num],
            ['Zones', instance.available_zones.join(', ')],
            ['When the storage is full', RETENTION_POLICIES[instance.retention_policy]],
            ['Encrypted on disk', instance.disk_encrypted ? keyLink(instance) : 'No'],
            ['Creates topics on first use', instance.enable_auto_topic ? 'Yes' : 'No'],
            ['Created', <Time key="created" value={instance.created_at} />],
            [
              'Id',
              <span key="id" class="mono">
                {id}
              </span>,
            ],
          ]}
        />
      </Card>
    </>
  )
}

function Charts({ samples }: { samples: Samples }) {
  const sampled = [...new Set([...samples.values()].flatMap((values) => [...values.keys()]))].sort((a, b) => a - b)
  if (sampled.length < 2) {
    return (
      <Card>
        <EmptyState icon="chart" title="No history yet">
          The instance is measured once a minute, and the charts need two samples.
        </EmptyState>
      </Card>
    )
  }
  // A time without values breaks the line where samples are missing.
  const times = sampled.flatMap((time, index) =>
    (sampled[index + 1] ?? time) - time > GAP_MS ? [time, time + 1] : time,
  )
  const chart = (title: string, format: (value: number) => string, lines: Partial<Record<Metric, string>>) => {
    const series = METRICS.filter((metric) => metric in lines).map((metric) => ({
      label: lines[metric]!,
      values: times.map((time) => samples.get(metric)?.get(time) ?? null),
    }))
    return (
      <Card title={title}>
        <Chart label={title} {...{ times, series, format }} spanMs={MIN_SPAN_MS} bytes={format !== formatCompact} />
      </Card>
    )
  }
  return (
    <>
      <Columns>
        {chart('Bandwidth', formatRate, { instance_bytes_in_rate: 'In', instance_bytes_out_rate: 'Out' })}
        {chart('Storage', formatBytes, { instance_data_size: 'All replicas' })}
      </Columns>
      <Columns>
        {chart('Messages', formatCompact, { instance_messages_in_rate: 'Produced per second' })}
        {chart('Lag', formatCompact, { group_msgs: 'All groups' })}
      </Columns>
    </>
  )
}
