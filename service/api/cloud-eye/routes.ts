// The read API of Cloud Eye: the series of the caller's project, and their data points.

import { type Static, Type } from 'typebox'
import { sum } from '../../../protocol/sum.ts'
import type { ProjectCaller } from '../../caller.ts'
import { invalid } from '../../errors.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { oneOf } from '../../http/one-of.ts'
import { type Route, route } from '../../http/route.ts'
import { isMetricName, METRICS, NAMESPACE } from '../../monitoring/metrics.ts'
import { listSeries, type NamedSeries, readSeries } from '../../monitoring/series.ts'
import type { QueueContext } from '../../queues/context.ts'

const MAX_PAGE_SIZE = 1000
/** Seconds; 1 stands for the samples as they are. */
const PERIODS = [1, 60, 300, 1200, 3600, 14_400, 86_400]

const average = (values: readonly number[]): number => sum(values) / values.length

const FILTERS = {
  average,
  sum,
  max: (values: readonly number[]) => Math.max(...values),
  min: (values: readonly number[]) => Math.min(...values),
  variance: (values: readonly number[]) => {
    const mean = average(values)
    return average(values.map((value) => (value - mean) ** 2))
  },
}

const Name = Type.String({ maxLength: 64 })
const Dimension = Type.Optional(Type.String({ maxLength: 512, description: 'NAME,VALUE' }))
const DIMENSIONS = { 'dim.0': Dimension, 'dim.1': Dimension, 'dim.2': Dimension, 'dim.3': Dimension }
const Time = Type.Integer({ minimum: 0, description: 'Milliseconds since the epoch, inclusive' })

const ListQuery = Type.Object({
  namespace: Type.Optional(Name),
  metric_name: Type.Optional(Name),
  dim: Dimension,
  ...DIMENSIONS,
  start: Type.Optional(Type.String({ maxLength: 1024, description: 'The marker of the previous page' })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_PAGE_SIZE })),
  order: Type.Optional(oneOf(['asc', 'desc'])),
})

const DataQuery = Type.Object({
  namespace: Name,
  metric_name: Name,
  ...DIMENSIONS,
  from: Time,
  to: Time,
  period: Type.Integer({ description: `Seconds: ${PERIODS.join(', ')}` }),
  filter: oneOf(['average', 'max', 'min', 'sum', 'variance']),
})

const MetricList = Type.Object({
  metrics: Type.Array(
    Type.Object({
      namespace: Type.String(),
      metric_name: Type.String(),
      unit: Type.String(),
      dimensions: Type.Array(Type.Object({ name: Type.String(), value: Type.String() })),
    }),
  ),
  meta_data: Type.Object({ count: Type.Integer(), marker: Type.String(), total: Type.Integer() }),
})

const MetricData = Type.Object({
  metric_name: Type.String(),
  datapoints: Type.Array(
    Type.Object(
      { timestamp: Type.Integer(), unit: Type.String(), average: Type.Optional(Type.Number()) },
      { description: 'The value is in the member that `filter` names' },
    ),
  ),
})

export const cloudEyeRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/V1.0/{project_id}/metrics'],
    summary: "Lists the series that are measured of the project's instances and queues",
    access: 'read-only',
    query: ListQuery,
    responses: { 200: MetricList },
    audit: null,
    handle: async ({ caller, query }) => {
      const wanted = dimensionsIn(query)
      const matches = (series: NamedSeries) =>
        (query.namespace ?? NAMESPACE) === NAMESPACE &&
        (query.metric_name ?? series.metric) === series.metric &&
        [...wanted].every(([name, value]) =>
          dimensionsOf(series).some((one) => one.name === name && one.value === value),
        )
      const all = await listSeries(context.services, caller.project.id)
      await context.services.catalog.sync()
      const isShown = shownTo(context, caller)
      return jsonResponse(200, metricListOf(all.filter(isShown).filter(matches), query))
    },
  }),
  route({
    method: 'GET',
    paths: ['/V1.0/{project_id}/metric-data'],
    summary: 'Shows the data points of one series',
    access: 'read-only',
    query: DataQuery,
    responses: { 200: MetricData },
    audit: null,
    handle: async ({ caller, query }) => {
      const { from, to, period, filter } = query
      if (!PERIODS.includes(period)) throw invalid(`The period must be one of ${PERIODS.join(', ')}.`)
      if (from > to) throw invalid('from must not be after to.')
      const series = seriesIn(query)
      const periodOf = (timeMs: number) => (period === 1 ? timeMs : timeMs - (timeMs % (period * 1000)))
      const measured = await readSeries(context.services, caller.project.id, series)
      await context.services.catalog.sync()
      const points = shownTo(context, caller)(series) ? measured : []
      const inRange = points.filter(({ timeMs }) => timeMs >= periodOf(from) && timeMs <= to)
      const byPeriod = Map.groupBy(inRange, ({ timeMs }) => periodOf(timeMs))
      const datapoints = Array.from(byPeriod, ([timestamp, own]) => ({
        [filter]: FILTERS[filter](own.map(({ value }) => value)),
        timestamp,
        unit: METRICS[series.metric].unit,
      }))
      return jsonResponse(200, { metric_name: series.metric, datapoints })
    },
  }),
]

/** The series of a deleted group do not name its queue, so they are only for callers from whom nothing is hidden. */
function shownTo({ store, access }: QueueContext, caller: ProjectCaller): (series: NamedSeries) => boolean {
  const { ids: hidden } = access.hiddenFrom(caller)
  const queues = store.ofProject(caller.project.id)
  const present = new Set(queues.flatMap(({ id, groups }) => [id, ...groups.map((group) => group.id)]))
  if (hidden.size === 0) return () => true
  return ({ metric, labels: [id = ''] }) =>
    METRICS[metric].dimensions[0] === 'kafka_instance_id' || (present.has(id) && !hidden.has(id))
}

const dimensionsOf = ({ metric, labels }: NamedSeries) =>
  METRICS[metric].dimensions.map((name: string, index) => ({ name, value: labels[index] ?? '' }))

/** Values by name. A value may contain commas. */
function dimensionsIn(query: Pick<Static<typeof ListQuery>, 'dim' | keyof typeof DIMENSIONS>): Map<string, string> {
  const dimensions = new Map<string, string>()
  for (const parameter of ['dim', 'dim.0', 'dim.1', 'dim.2', 'dim.3'] as const) {
    const text = query[parameter]
    if (typeof text !== 'string') continue
    const [, name, value] = /^([^,]+),(.+)$/s.exec(text) ?? []
    if (name === undefined || value === undefined) throw invalid(`${parameter} must be NAME,VALUE.`)
    if (dimensions.has(name)) throw invalid(`The dimension ${name} is given twice.`)
    dimensions.set(name, value)
  }
  return dimensions
}

/** A metric that is not measured is an error, because an empty series would pass for an idle one. */
function seriesIn(query: Static<typeof DataQuery>): NamedSeries {
  const { namespace, metric_name: metric } = query
  if (namespace !== NAMESPACE) throw invalid(`The only namespace is ${NAMESPACE}.`)
  if (!isMetricName(metric)) throw invalid(`The metric ${metric} is not measured; GET /metrics lists those that are.`)
  const given = dimensionsIn(query)
  const names: readonly string[] = METRICS[metric].dimensions
  if (given.size !== names.length || !names.every((name) => given.has(name))) {
    throw invalid(`The metric ${metric} needs ${names.map((name, at) => `dim.${at}=${name},VALUE`).join(' and ')}.`)
  }
  return { metric, labels: names.map((name) => given.get(name)!) }
}

function metricListOf(all: readonly NamedSeries[], query: Static<typeof ListQuery>): Static<typeof MetricList> {
  const { start, limit = MAX_PAGE_SIZE, order = 'desc' } = query
  const isBefore = (a: string, b: string) => (order === 'asc' ? a < b : a > b)
  const rows = all.map((series) => {
    const dimensions = dimensionsOf(series)
    const marker = [NAMESPACE, series.metric, ...dimensions.map(({ name, value }) => `${name}:${value}`)].join('.')
    const shown = { namespace: NAMESPACE, metric_name: series.metric, unit: METRICS[series.metric].unit, dimensions }
    return { marker, shown }
  })
  const rest = rows.filter(({ marker }) => start === undefined || isBefore(start, marker))
  const page = rest.sort((a, b) => (isBefore(a.marker, b.marker) ? -1 : 1)).slice(0, limit)
  return {
    metrics: page.map(({ shown }) => shown),
    meta_data: { count: page.length, marker: page.at(-1)?.marker ?? '', total: all.length },
  }
}
