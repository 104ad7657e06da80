// SASL settings that have no effect, where an operator would expect one. Only the metadata shows them.

import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { parseBootstrapUsers, SCRAM_BOOTSTRAP_USERS } from '../../config/scram-bootstrap.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { scramKey } from '../../metadata/keyed-records.ts'
import { dynamicSaslValues } from './dynamic-settings.ts'

/** One line for each. `applied`: the dynamic settings that the node started with. */
export function ignoredSettings(
  config: BrokerConfig,
  image: MetadataImage,
  applied: ReadonlyMap<string, string>,
): string[] {
  const stored = dynamicSaslValues(config.dynamicValuesIn(image.configs), image.configs.of(RESOURCE.broker, ''))
  const lines = [...new Set([...stored.keys(), ...applied.keys()])]
    .filter((key) => stored.get(key) !== applied.get(key))
    .map((key) => `the change of ${key} takes effect at the next start`)
  const users = parseBootstrapUsers(config.get(SCRAM_BOOTSTRAP_USERS) ?? '')
  for (const { mechanism, name } of typeof users === 'string' ? [] : users) {
    const { id } = SCRAM_HASHES.find((hash) => hash.name === mechanism)!
    if (image.keyedRecords.has(scramKey(id, name))) continue
    lines.push(`there is no ${mechanism} user ${name}: ${SCRAM_BOOTSTRAP_USERS} counts only at a cluster's first start`)
  }
  return lines
}
