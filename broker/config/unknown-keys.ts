// Keys that are not broker properties. Kafka ignores them all. Milena ignores only those that cannot be a mistake in
// writing a broker property, because a property that falls back to its default can delete records.

import { brokerConfigRow, brokerConfigs, serverSynonymsOf } from './broker-configs.ts'
import { baseOfListener } from './listener-configs.ts'
import { topicConfigRow } from './log-configs.ts'
import { correctedName, nearestName } from './nearest-name.ts'
import { ALWAYS_ON, FORMER_KNOBS, isIgnoredProperty } from './tables/removed.ts'
import { URL_ENCODE } from './tables/sasl.ts'

export interface Finding {
  /** An error stops the start; anything else is a warning. */
  readonly isError: boolean
  readonly message: string
}

/** Addresses of older Kafkas, and the properties that override them. Ignoring one would serve at another address. */
const OLD_ADDRESSES: ReadonlyMap<string, readonly string[]> = new Map([
  ['port', ['listeners']],
  ['host.name', ['listeners']],
  ['advertised.port', ['advertised.listeners', 'listeners']],
  ['advertised.host.name', ['advertised.listeners', 'listeners']],
])

/** Names for one setting, beside those that differ in their unit of time. */
const ALIASES: readonly (readonly string[])[] = [
  ['log.dirs', 'log.dir'],
  ['node.id', 'broker.id'],
]

/** `name` and the other properties that configure the same thing, such as log.retention.ms and .hours. */
export function namesOfSetting(name: string): readonly string[] {
  const units = Object.keys(brokerConfigs).map((first) => [first, ...serverSynonymsOf(first).map((one) => one.name)])
  return [...ALIASES, ...units].find((names) => names.length > 1 && names.includes(name)) ?? [name]
}

/** Parameters of a config provider, such as config.providers.env.class. */
export const isProviderKey = (name: string): boolean => /^config\.providers\.[^.]+\.(class|param\..+)$/.test(name)

export const isBrokerProperty = (name: string): boolean =>
  brokerConfigRow(name) !== undefined || baseOfListener(name) !== null || isProviderKey(name) || name === URL_ENCODE

/** The broker property that `name` is another way of writing, or a typo of. It takes the same value. */
export function intendedProperty(name: string): string | undefined {
  // In Kafka, kafka.logs.dir is the directory of Log4j's files, and not that of the data.
  if (dotted(name) === 'logs.dir') return undefined
  return sameProperty(name) ?? correctedName(dotted(name), Object.keys(brokerConfigs))
}

/** Whether a new value of the property can delete records or offsets that are stored already. */
export const decidesDeletion = (name: string): boolean => /\.(retention|cleanup\.policy|compaction\.lag)\b/.test(name)

/** What to do about a key that resembles a property; null if it resembles none. `spell` writes a property's name. */
export function adviceOnName(name: string, spell = (property: string) => property): string | null {
  const intended = intendedProperty(name)
  if (intended !== undefined) return didYouMean(intended, spell(intended))
  const similar = similarProperty(name)
  if (similar === undefined) return null
  return `remove it, which changes nothing. Do not just rename it: ${spell(similar)} may have another unit or meaning`
}

/** Kafka ignores a misspelt key, so its value may never have applied to the data that is there. */
function didYouMean(property: string, spelt = property): string {
  const caution = ' Check the value first: it has had no effect so far, and can delete stored data.'
  return `did you mean ${spelt}?${decidesDeletion(property) ? caution : ''}`
}

/** The broker property that `name` resembles, whatever it means. */
export function similarProperty(name: string): string | undefined {
  return (
    sameProperty(name) ??
    nearestName(name, Object.keys(brokerConfigs)) ??
    nearestName(dotted(name), Object.keys(brokerConfigs))
  )
}

/** Lower case with dots, without the prefix of an environment variable, a Java system property or a Helm chart. */
function dotted(name: string): string {
  const words =
    name
      .replace(/^-D/, '')
      .toLowerCase()
      .match(/[a-z0-9]+/g) ?? []
  return words.join('.').replace(/^kafka\.(cfg\.)?(?!metrics\.)/, '')
}

/** The property that differs from `name` only in letter case, punctuation or such a prefix. */
function sameProperty(name: string): string | undefined {
  const letters = dotted(name).replaceAll('.', '')
  return Object.keys(brokerConfigs).find((known) => known.replaceAll('.', '') === letters)
}

/** The broker property that `text` assigns, as in `export KAFKA_NODE_ID=1` or in two settings on one line. */
export function assignedProperty(text: string): string | undefined {
  for (const [, name = ''] of text.matchAll(/(?<![\w./-])([\w.-]{1,100})["']?[ \t]*(?:=|: )/g)) {
    const property = sameProperty(name)
    if (property !== undefined) return property
  }
  return undefined
}

export function unknownKeyFinding(name: string, properties: Readonly<Record<string, string>>): Finding {
  const unknown = `Unknown configuration ${name.length > 100 ? `${name.slice(0, 100)}…` : name}`
  const error = (why: string): Finding => ({ isError: true, message: `${unknown}: ${why}` })
  const warning = (why = ''): Finding => ({ isError: false, message: `${unknown} is ignored${why && `: ${why}`}` })
  const isSet = (one: string): boolean => Object.hasOwn(properties, one)
  const value = properties[name] ?? ''

  const successors = OLD_ADDRESSES.get(name)
  if (successors !== undefined) {
    const why = `Kafka replaced it with ${successors[0]}=PLAINTEXT://HOST:PORT`
    return successors.some(isSet) ? warning(why) : error(why)
  }
  if (isIgnoredProperty(name)) return warning('Kafka 4 has removed it')
  if (ALWAYS_ON.includes(name)) return warning('Milena now always takes the safe choice, so remove it')
  if (name === 'milena.queued.max.answer.bytes') return error('rename it to milena.queued.max.response.bytes')
  if (FORMER_KNOBS.includes(name)) return warning('it can no longer be changed, so remove it')

  const same = sameProperty(name)
  if (same !== undefined) {
    return properties[same]?.trim() === value.trim() ? warning(`${same} is set`) : error(didYouMean(same))
  }
  const similar = similarProperty(name)
  if (similar !== undefined) {
    const set = [similar, ...(ALIASES.find((names) => names.includes(similar)) ?? [])].find(isSet)
    return set === undefined ? error(adviceOnName(name)!) : warning(`the similar ${set} is set`)
  }
  const misplaced = misplacedProperty(name, value)
  if (misplaced !== undefined) return error(`${didYouMean(misplaced)} Write ${misplaced}=VALUE on a line of its own`)
  if (/[^ -~]/.test(name)) return error('property names are printable ASCII; check the encoding of the file')
  if (name.toLowerCase().startsWith('milena.')) return error('Milena has no such property')
  const ofBroker = topicConfigRow(name)?.server
  return warning(ofBroker === undefined ? '' : `it is a topic config; the default for all topics is set by ${ofBroker}`)
}

/** A property behind another word (`export`, `-`, `--override`), or with a separator that is neither `=` nor `:`. */
function misplacedProperty(name: string, value: string): string | undefined {
  const leading = sameProperty(/[\w.-]+/.exec(name)?.[0] ?? '')
  if (leading !== undefined) return leading
  const isComment = /^(;|\/\/|--$|rem$)/i.test(name)
  if (isComment || name.includes('.')) return undefined
  return assignedProperty(value) ?? sameProperty(`${name} ${value.split('=', 1)[0]}`)
}
