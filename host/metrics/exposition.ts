// The text format of Prometheus (version 0.0.4), which OpenMetrics scrapers read as well:
//
//   # HELP kafka_server_brokertopicmetrics_messagesin_total Records produced.
//   # TYPE kafka_server_brokertopicmetrics_messagesin_total counter
//   kafka_server_brokertopicmetrics_messagesin_total{topic="orders"} 42
//
// A family is a generator of samples, so that whoever writes them may pause between any two.

import { keyPart } from '../memory/text-key.ts'

const ITEMS_PER_STEP = 16
/** Each series repeats its labels, so one group with a very long id could push a scrape over its limit. */
const MAX_LABEL_LENGTH = 512
const KEPT_LABEL_LENGTH = 200

export type MetricType = 'counter' | 'gauge' | 'histogram'

/** Values of labels may be any text; names are ours. */
export type Labels = Readonly<Record<string, string | number>>

export interface Sample {
  /** Follows the name of a histogram. */
  readonly suffix?: string
  readonly labels?: Labels
  readonly value: number
}

export interface Family {
  readonly name: string
  readonly type: MetricType
  readonly help: string
  /** null: none yet, after some work. */
  samples(): Iterable<Sample | null>
}

export function family(name: string, type: MetricType, help: string, samples: Family['samples']): Family {
  return { name, type, help, samples }
}

/** A family of one sample without labels. */
export function single(name: string, type: MetricType, help: string, value: () => number): Family {
  return { name, type, help, samples: () => [{ value: value() }] }
}

/** A gauge of one sample, which is a sum over so many items that its writer has to pause among them. */
export function total<Item>(
  name: string,
  help: string,
  items: () => Iterable<Item>,
  read: (item: Item) => number,
): Family {
  return family(name, 'gauge', help, function* () {
    let [value, count] = [0, 0]
    for (const item of items()) {
      value += read(item)
      if (++count % ITEMS_PER_STEP === 0) yield null
    }
    yield { value }
  })
}

/** Lines, each with its newline, and '' where the caller may pause. A family without samples is left out. */
export function* lines(families: Iterable<Family>): Generator<string> {
  for (const { name, type, help, samples } of families) {
    let isFirst = true
    for (const sample of samples()) {
      if (sample === null) {
        yield ''
        continue
      }
      const { suffix = '', labels, value } = sample
      if (isFirst) yield `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
      isFirst = false
      yield `${name}${suffix}${labels === undefined ? '' : labelText(labels)} ${numberText(value)}\n`
    }
    // A single sample may have cost a pass over all partitions.
    yield ''
  }
}

function labelText(labels: Labels): string {
  let text = ''
  for (const name in labels) text += `${text === '' ? '' : ','}${name}="${escaped(shortened(String(labels[name])))}"`
  return text === '' ? '' : `{${text}}`
}

/** The digest keeps the series of different values apart. */
function shortened(value: string): string {
  if (value.length <= MAX_LABEL_LENGTH) return value
  return `${value.slice(0, KEPT_LABEL_LENGTH).toWellFormed()}…${keyPart(value).slice(1)}`
}

const SPECIAL = /[\\"\n]/g

function escaped(value: string): string {
  return value.replace(SPECIAL, (one) => (one === '\n' ? '\\n' : `\\${one}`))
}

function numberText(value: number): string {
  if (Number.isFinite(value)) return String(value)
  if (Number.isNaN(value)) return 'NaN'
  return value > 0 ? '+Inf' : '-Inf'
}
