// The configuration of a node, for the commands that reach its bucket without a running cluster.

import { UsageError } from '../arguments.ts'

/** `option` is the value of --bucket. Without a file, the KAFKA_* variables count. */
export async function bucketConfig(option: string | boolean | undefined) {
  const [{ loadConfiguration }, { BrokerConfig }] = await Promise.all([
    import('../configuration.ts'),
    import('../../broker/config/broker-config.ts'),
  ])
  const configFile = typeof option === 'string' ? option : null
  const { properties } = loadConfiguration({ name: 'serve', configFile, properties: {}, outdated: [] }, process.env)
  const config = new BrokerConfig(properties)
  if (config.get('milena.remote.url') === null) {
    throw new UsageError("milena.remote.url is not set; name the node's properties file after --bucket")
  }
  return config
}
