// The tables of docs/reference/properties.md, from the configuration tables. A row has an effect if and only if it has
// a `doc`.

import { brokerConfigs, shippedProperties } from '../../broker/config/broker-configs.ts'
import { type ConfigRow, type ConfigTable, formatNumber, UNLIMITED } from '../../broker/config/config-row.ts'
import { groupConfigs } from '../../broker/config/group-configs.ts'
import { IGNORED_PROPERTIES } from '../../broker/config/tables/removed.ts'
import { topicConfigs } from '../../broker/config/topic-configs.ts'
import { code, type Sections, table } from './markdown.ts'

type Entry = readonly [name: string, row: ConfigRow]

const LINE_LENGTH = 120
const shipped: Readonly<Record<string, string | undefined>> = shippedProperties

function publicEntries(configs: ConfigTable): Entry[] {
  const entries = Object.entries(configs).filter(([, row]) => row.internal === undefined)
  return entries.sort(([a], [b]) => (a < b ? -1 : 1))
}

function shownValue(text: string | null): string {
  if (text === null || text === '') return 'none'
  return text === formatNumber('LONG', UNLIMITED) ? 'unlimited' : code(text)
}

function validValues({ type, values, min, max, also }: ConfigRow): string {
  const name = type.toLowerCase()
  if (values !== undefined) return `${type === 'LIST' ? 'list of ' : ''}${values.map(code).join(', ')}`
  const exception = also === undefined ? '' : `, or ${also}`
  if (min !== undefined && max !== undefined) return `${name}, ${min} to ${max}${exception}`
  if (min !== undefined) return `${name} ≥ ${min}${exception}`
  return max === undefined ? name : `${name} ≤ ${max}${exception}`
}

function brokerTable(entries: readonly Entry[]): string {
  const rows = entries.flatMap(([name, row]) => {
    if (row.doc === undefined) return []
    const heir = publicEntries(topicConfigs).find(([, { server, doc }]) => server === name && doc === row.doc)
    const effect = heir === undefined ? row.doc : `Default of the topic's ${code(heir[0])}.`
    return [[code(name), validValues(row), shownValue(shipped[name] ?? row.default), row.dynamic ?? 'no', effect]]
  })
  return table(['Property', 'Values', 'Default', 'Dynamic', 'Effect'], rows)
}

function inheritingTable(entries: readonly Entry[]): string {
  const rows = entries.flatMap(([name, row]) => {
    if (row.doc === undefined) return []
    const fallback = row.server === undefined ? shownValue(row.default) : `broker's ${code(row.server)}`
    return [[code(name), validValues(row), fallback, row.doc]]
  })
  return table(['Property', 'Values', 'Default', 'Effect'], rows)
}

function namesWithoutEffect(title: string, entries: readonly Entry[]): string {
  const names = entries.filter(([, row]) => row.doc === undefined).map(([name]) => name)
  return paragraphOf(title, names)
}

function paragraphOf(title: string, names: readonly string[]): string {
  const lines: string[] = []
  let line = `**${title}:**`
  for (const word of names.map(code).join(', ').split(' ')) {
    if (line.length + word.length < LINE_LENGTH) {
      line += ` ${word}`
    } else {
      lines.push(line)
      line = word
    }
  }
  return [...lines, line].join('\n')
}

export function propertySections(): Sections {
  const broker = publicEntries(brokerConfigs)
  const topic = publicEntries(topicConfigs)
  const group = publicEntries(groupConfigs)
  const isOwn = ([name]: Entry) => name.startsWith('milena.')
  return {
    milena: brokerTable(broker.filter(isOwn)),
    broker: brokerTable(broker.filter((entry) => !isOwn(entry))),
    topic: inheritingTable(topic),
    group: inheritingTable(group),
    'without effect': [
      namesWithoutEffect('Broker', broker),
      paragraphOf('Broker, removed in Kafka 4', IGNORED_PROPERTIES),
      namesWithoutEffect('Topic', topic),
      namesWithoutEffect('Group', group),
    ].join('\n\n'),
  }
}
