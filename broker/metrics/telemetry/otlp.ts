// What clients push: OpenTelemetry's MetricsData (opentelemetry/proto/metrics/v1/metrics.proto), as a list of points.
//
//   MetricsData          1 ResourceMetrics*
//   ResourceMetrics      1 Resource { 1 KeyValue* }   2 ScopeMetrics { 2 Metric* }*
//   Metric               1 name   5 Gauge | 7 Sum | 9 Histogram | 10 ExponentialHistogram | 11 Summary
//   each of those five   1 point*   2 temporality   3 monotonic (Sum)
//   number point         4 double | 6 sfixed64   7 KeyValue*
//   histogram point      4 count   5 sum   6 bucket count*   7 bound*   9 KeyValue*
//   exponential point    4 count   5 sum   1 KeyValue*
//   summary point        4 count   5 sum   7 KeyValue*
//   KeyValue             1 key   2 AnyValue { 1 string | 2 bool | 3 int64 | 4 double }
//
// The last three types become the points NAME.count and NAME.sum, and a histogram also NAME.bucket, as in Prometheus.

import {
  asDouble,
  asFixed64,
  asInt64,
  asSfixed64,
  asString,
  BYTES,
  FIXED64,
  fieldsOf,
  fixed64sOf,
  lastOf,
  MalformedMetrics,
  messagesOf,
  VARINT,
} from './protobuf.ts'

type Attributes = ReadonlyMap<string, string>

export interface MetricPoint {
  readonly name: string
  readonly value: number
  readonly kind: 'gauge' | 'counter'
  /** The value is the change since the previous push. */
  readonly isDelta: boolean
  readonly attributes: Attributes
}

export class TooManyPoints extends MalformedMetrics {
  override readonly name = 'TooManyPoints'
}

/** Limits of one push. A point inherits the attributes of its resource, so few bytes can stand for much text. */
const MAX_POINTS = 10_000
const MAX_ATTRIBUTES = 200_000
/** Characters of names and attributes. */
const MAX_TEXT = 16 * 1024 * 1024

const GAUGE = 5
const SUM = 7
const HISTOGRAM = 9
const EXPONENTIAL_HISTOGRAM = 10
const SUMMARY = 11
/** The type of a metric → the field of its points that holds their attributes. */
const ATTRIBUTE_FIELDS = new Map([
  [GAUGE, 7],
  [SUM, 7],
  [HISTOGRAM, 9],
  [EXPONENTIAL_HISTOGRAM, 1],
  [SUMMARY, 7],
])
const DELTA = 1n

/** @throws {MalformedMetrics} */
export function readMetrics(bytes: Uint8Array): MetricPoint[] {
  const points: MetricPoint[] = []
  let attributeCount = 0
  let textSize = 0
  for (const point of pointsOfPush(bytes)) {
    points.push(point)
    attributeCount += point.attributes.size
    textSize += point.name.length
    for (const [key, value] of point.attributes) textSize += key.length + value.length
    if (points.length > MAX_POINTS || attributeCount > MAX_ATTRIBUTES || textSize > MAX_TEXT) {
      throw new TooManyPoints(`more than ${MAX_POINTS} points, or too many attributes, in one push`)
    }
  }
  return points
}

function* pointsOfPush(bytes: Uint8Array): Generator<MetricPoint> {
  for (const ofResource of messagesOf(bytes, 1)) {
    const inherited = new Map<string, string>()
    for (const resource of messagesOf(ofResource, 1)) readAttributes(resource, 1, inherited)
    for (const ofScope of messagesOf(ofResource, 2)) {
      for (const metric of messagesOf(ofScope, 2)) yield* pointsOfMetric(metric, inherited)
    }
  }
}

function* pointsOfMetric(metric: Uint8Array, inherited: Attributes): Generator<MetricPoint> {
  const name = asString(lastOf(metric, 1, BYTES))
  if (name === '') return
  for (const { number: type, wireType, bytes: data } of fieldsOf(metric)) {
    const attributeField = ATTRIBUTE_FIELDS.get(type)
    if (attributeField === undefined || wireType !== BYTES) continue
    const isDelta = type !== GAUGE && asInt64(lastOf(data, 2, VARINT)) === DELTA
    const isGauge = type === GAUGE || (type === SUM && asInt64(lastOf(data, 3, VARINT)) === 0n)
    for (const point of messagesOf(data, 1)) {
      const attributes = readAttributes(point, attributeField, new Map(inherited))
      const common = { name, kind: isGauge ? 'gauge' : 'counter', isDelta, attributes } as const
      if (type === GAUGE || type === SUM) yield { ...common, value: numberValue(point) }
      else yield* pointsOfDistribution(point, common, type === HISTOGRAM)
    }
  }
}

function numberValue(point: Uint8Array): number {
  let value = 0
  for (const { number, wireType, bytes } of fieldsOf(point)) {
    if (wireType === FIXED64 && number === 4) value = asDouble(bytes)
    if (wireType === FIXED64 && number === 6) value = asSfixed64(bytes)
  }
  return value
}

function* pointsOfDistribution(
  point: Uint8Array,
  common: Omit<MetricPoint, 'value'>,
  hasBuckets: boolean,
): Generator<MetricPoint> {
  const { name } = common
  const count = lastOf(point, 4, FIXED64)
  const sum = lastOf(point, 5, FIXED64)
  yield { ...common, name: `${name}.count`, value: count === undefined ? 0 : asFixed64(count) }
  if (sum !== undefined) yield { ...common, name: `${name}.sum`, value: asDouble(sum) }
  if (!hasBuckets) return
  // OpenTelemetry counts each value in one bucket; a bucket of Prometheus includes those below it.
  const bounds = fixed64sOf(point, 7)
  let value = 0
  for (const bucketCount of fixed64sOf(point, 6)) {
    value += asFixed64(bucketCount)
    const bound = bounds.next()
    const attributes = new Map(common.attributes).set('le', bound.done ? '+Inf' : String(asDouble(bound.value)))
    yield { ...common, name: `${name}.bucket`, attributes, value }
    if (bound.done) return
  }
}

function readAttributes(message: Uint8Array, number: number, attributes: Map<string, string>): Attributes {
  for (const pair of messagesOf(message, number)) {
    const key = asString(lastOf(pair, 1, BYTES))
    const value = lastOf(pair, 2, BYTES)
    if (key !== '') attributes.set(key, value === undefined ? '' : anyValue(value))
  }
  return attributes
}

/** Arrays, maps and bytes have no text. */
function anyValue(message: Uint8Array): string {
  let text = ''
  for (const { number, wireType, bytes } of fieldsOf(message)) {
    if (number === 1 && wireType === BYTES) text = asString(bytes)
    if (number === 2 && wireType === VARINT) text = String(asInt64(bytes) !== 0n)
    if (number === 3 && wireType === VARINT) text = String(asInt64(bytes))
    if (number === 4 && wireType === FIXED64) text = String(asDouble(bytes))
  }
  return text
}
