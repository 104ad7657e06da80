// What the brokers of an instance get to save themselves in the node's bucket, below a prefix of their own.

import { hkdfSync } from 'node:crypto'
import { type BrokerConfig, hasMasterKey, readSecret, type ServicePort } from '../../../broker/api/service-port.ts'
import { KEY_SIZE } from '../../../host/aes-gcm.ts'
import { type Instance, serviceSecretContext } from '../definition.ts'

/** The properties for reaching the store. An instance does not inherit those for a restore or an adoption. */
const ACCESS = /^milena\.remote\.(url|(access|secret)\.key|credential\.sources|region|addressing|sse.*|ca\.file)$/
const SCHEDULE = /^(milena\.backup\..*|remote\.log\.manager\.task\.interval\.ms)$/

/** Without a master key, a restore point may not hold the instances' definitions, which have secrets. */
export const savesInstances = (config: BrokerConfig): boolean =>
  config.get('milena.backup.enable') &&
  config.get('milena.instances.backup.enable') &&
  !config.get('milena.remote.read.only') &&
  hasMasterKey(config)

/** The node's settings that also hold for instances, with its dynamic ones. */
function scheduleOf(config: BrokerConfig): Record<string, string> {
  const all = [...config.staticValues, ...config.dynamicDefaults()]
  return Object.fromEntries(all.filter(([name]) => SCHEDULE.test(name)))
}

export async function bucketProperties(services: ServicePort, instance: Instance): Promise<Record<string, string>> {
  const { config } = services
  const { id, state, restore, brokers } = instance
  const isSaved = savesInstances(config)
  if (!isSaved && restore === undefined) return {}
  const secret = await readSecret(services, instance.serviceSecret, serviceSecretContext(id))
  return {
    ...Object.fromEntries([...config.staticValues].filter(([name]) => ACCESS.test(name))),
    ...scheduleOf(config),
    'remote.log.storage.system.enable': 'true',
    'milena.backup.enable': String(isSaved),
    'milena.remote.instance': id,
    // An instance with a disk key uses that instead. Either way no instance can open another's restore points.
    'milena.encryption.key': Buffer.from(hkdfSync('sha256', secret, id, 'backup', KEY_SIZE)).toString('base64'),
    ...(state === 'restoring' && {
      'milena.remote.restore': 'true',
      ...(brokers.length > 1 && { 'milena.remote.restore.nodes': String(brokers.length) }),
      ...(restore?.point && { 'milena.remote.restore.point': restore.point }),
    }),
  }
}
