// How the properties of tiered storage, backups and restores depend on each other.

import { roleOf } from './node-role.ts'

type Properties = Readonly<Record<string, string>>

const SYSTEM = 'remote.log.storage.system.enable'
/** Each of these turns the bucket on, unless SYSTEM says otherwise. */
const USES = [SYSTEM, 'milena.backup.enable', 'milena.remote.restore', 'milena.remote.read.only']

const KEY_SOURCES = ['milena.encryption.key.file', 'milena.encryption.transit.url', 'milena.encryption.key']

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
  const { home, isControllerOnly, isFurtherCore } = roleOf(properties)
  // A backup that was taken without a key can be restored only without one. A further core has its node's settings.
  const mayLackKey = isRehearsal || isOn(properties, 'milena.remote.restore') || isControllerOnly || isFurtherCore
  const hasBackups = isOn(properties, 'milena.backup.enable') && isSet('milena.remote.url')
  if (hasBackups && !KEY_SOURCES.some(isSet) && !mayLackKey) {
    yield 'milena.backup.enable needs a master key, without which a backup lacks access keys and instances: ' +
      'set milena.encryption.key.file on every node (docs/guides/backups.md)'
  }
  if (isRehearsal && home === 'voters') {
    yield 'milena.remote.read.only is for a node of its own; as one of several voters it would join their cluster'
  }
  if (!isRehearsal && properties['milena.remote.restore.topics']?.trim()) {
    yield 'milena.remote.restore.topics needs milena.remote.read.only=true'
  }
}
