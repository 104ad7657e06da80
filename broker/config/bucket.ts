// How the properties of tiered storage, backups and restores depend on each other.

import { roleOf } from './node-role.ts'

type Properties = Readonly<Record<string, string>>

const SYSTEM = 'remote.log.storage.system.enable'
/** Each of these turns the bucket on, unless SYSTEM says otherwise. */
const USES = [SYSTEM, 'milena.backup.enable', 'milena.remote.restore', 'milena.remote.read.only']

const isOn = (properties: Properties, name: string): boolean => properties[name]?.trim().toLowerCase() === 'true'

export const usesBucket = (properties: Properties): boolean => USES.some((name) => isOn(properties, name))

export function* bucketErrors(properties: Properties): Iterable<string> {
  const use = USES.find((name) => isOn(properties, name))
  const isSet = (name: string) => properties[name] !== undefined
  if (use !== undefined && use !== SYSTEM && isSet(SYSTEM)) yield `${use} needs ${SYSTEM}=true`
  if (use !== undefined && !isSet('milena.remote.url')) {
    yield `${use} needs milena.remote.url${use === SYSTEM ? '; Java plug-ins for a store cannot be loaded' : ''}`
  }
  if (isSet('milena.remote.access.key') !== isSet('milena.remote.secret.key')) {
    yield 'milena.remote.access.key and milena.remote.secret.key must be set together'
  }
  const isRehearsal = isOn(properties, 'milena.remote.read.only')
  const { home } = roleOf(properties)
  if (isRehearsal && home === 'etcd') {
    yield 'milena.remote.read.only is for a node of its own; with etcd it would join the cluster there'
  }
  if (isRehearsal && home === 'voters') {
    yield 'milena.remote.read.only is for a node of its own; as one of several voters it would join their cluster'
  }
  if (!isRehearsal && properties['milena.remote.restore.topics']?.trim()) {
    yield 'milena.remote.restore.topics needs milena.remote.read.only=true'
  }
}
