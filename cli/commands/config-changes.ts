// Shows configs and changes to them, for `milena configs` and `milena topics`.

import {
  alterConfigs,
  type ConfigChange,
  type ConfigChanges,
  type ConfigEntry,
  type ConfigResource,
  describeConfigs,
} from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { Retries } from '../../client/retries.ts'
import { UsageError } from '../arguments.ts'
import type { Output } from '../output/output.ts'

const HIDDEN = '(hidden)'
/** How long a change may take to reach the broker that describes it. */
const PROPAGATION_MS = 1000

export const shownValue = ({ value, isSensitive }: ConfigEntry): string | null => (isSensitive ? HIDDEN : value)

export function printConfigs(output: Output, entries: readonly ConfigEntry[], whenEmpty?: string): void {
  output.table(
    entries,
    [
      ['CONFIG', (entry) => entry.name],
      ['VALUE', shownValue],
      ['SOURCE', (entry) => entry.source],
      ['DEFAULT', (entry) => (entry.isOverride ? entry.defaultValue : null)],
    ],
    whenEmpty,
  )
}

export function printChanges(output: Output, changes: readonly ConfigChange[]): void {
  output.table(changes, [
    ['CONFIG', (change) => change.name],
    ['FROM', (change) => change.from],
    ['TO', (change) => change.to],
  ])
}

export function changesOf(set: readonly (readonly [string, string])[] = [], unset: readonly string[] = []) {
  const pairs = [...set, ...unset.map((name) => [name, null] as const)]
  const repeated = pairs.find(([name], index) => pairs.findIndex(([other]) => other === name) !== index)
  if (repeated !== undefined) throw new UsageError(`${repeated[0]} is given twice`)
  return Object.fromEntries<string | null>(pairs)
}

/** Has the broker validate the changes, and makes none. */
export async function previewChanges(client: KafkaClient, resource: ConfigResource, changes: ConfigChanges) {
  await alterConfigs(client, resource, changes, { validateOnly: true })
  return describeChanges(changes, await entriesByName(client, resource, changes))
}

/** `before` has the entries that are known. Secrets are hidden. */
export function describeChanges(changes: ConfigChanges, before: ReadonlyMap<string, ConfigEntry>): ConfigChange[] {
  return Object.entries(changes).map(([name, value]): ConfigChange => {
    const entry = before.get(name)
    // The defaults of all brokers are described only where they are set, so the name has to tell what is secret.
    const isSensitive = entry?.isSensitive ?? /password|secret|jaas|\.key$/.test(name)
    const to = value === null ? (entry?.defaultValue ?? null) : isSensitive ? HIDDEN : value
    return { name, from: entry === undefined ? null : shownValue(entry), to }
  })
}

/** Waits briefly for the change to show, so that the next command sees it. A broker may rewrite a value's spelling. */
export async function applyChanges(client: KafkaClient, resource: ConfigResource, changes: ConfigChanges) {
  await alterConfigs(client, resource, changes)
  const retries = new Retries(client.host, PROPAGATION_MS)
  do {
    const after = await entriesByName(client, resource, changes)
    const isShown = ([name, value]: [string, string | null]) => {
      const entry = after.get(name)
      return value === null ? !entry?.isOverride : entry?.isOverride && (entry.isSensitive || entry.value === value)
    }
    if (Object.entries(changes).every(isShown)) return
  } while (await retries.wait())
}

async function entriesByName(client: KafkaClient, resource: ConfigResource, changes: ConfigChanges) {
  const entries = await describeConfigs(client, resource, { keys: Object.keys(changes) })
  return new Map(entries.map((entry) => [entry.name, entry]))
}
