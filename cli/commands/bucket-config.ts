// The configuration of a node, for the commands that reach its bucket without a running cluster.

import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Properties } from '../../broker/config/properties.ts'
import { UsageError } from '../arguments.ts'
import { PLAN } from '../init/plan.ts'

/** `option` is the value of --bucket. Without a file, the KAFKA_* variables count. */
export async function bucketConfig(option: string | boolean | undefined) {
  const [{ loadConfiguration }, { BrokerConfig }] = await Promise.all([
    import('../configuration.ts'),
    import('../../broker/config/broker-config.ts'),
  ])
  const configFile = typeof option === 'string' ? option : null
  const { properties } = loadConfiguration({ name: 'serve', configFile, properties: {}, outdated: [] }, process.env)
  const config = new BrokerConfig(configFile === null ? properties : withFolderFiles(configFile, properties))
  if (config.get('milena.remote.url') === null) {
    throw new UsageError("milena.remote.url is not set; name the node's properties file after --bucket")
  }
  return config
}

/** A node's folder in a directory of `milena init` has the files that its server has in /etc/milena. */
function withFolderFiles(configFile: string, properties: Properties): Properties {
  const folder = resolve(dirname(configFile))
  if (!existsSync(resolve(folder, '..', PLAN))) return properties
  const local = (value: string) => value.replace(/^\/etc\/milena(?=\/)/, () => folder)
  return Object.fromEntries(Object.entries(properties).map(([name, value]) => [name, local(value)]))
}
