// SASL settings that have no effect, where an operator would expect one. Only the metadata shows them.

import type { BrokerConfig } from '../../config/broker-config.ts'
import { saslRowOfListener } from '../../config/listener-configs.ts'
import { parseBootstrapUsers, SCRAM_BOOTSTRAP_USERS } from '../../config/scram-bootstrap.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { scramKey } from '../../metadata/kept.ts'
import { SCRAM_HASHES } from '../scram-keys.ts'

/** One line for each. */
export function ignoredSettings(config: BrokerConfig, image: MetadataImage): string[] {
  const dynamic = [String(config.nodeId), ''].flatMap((name) => [...image.configs.of(RESOURCE.broker, name).keys()])
  const lines = dynamic
    .filter((key) => key.startsWith('sasl.') || saslRowOfListener(key) !== undefined)
    .map((key) => `the dynamic value of ${key} is ignored: SASL settings are read from the properties, at the start`)
  const users = parseBootstrapUsers(config.get(SCRAM_BOOTSTRAP_USERS) ?? '')
  for (const { mechanism, name } of typeof users === 'string' ? [] : users) {
    const { id } = SCRAM_HASHES.find((hash) => hash.name === mechanism)!
    if (image.kept.has(scramKey(id, name))) continue
    lines.push(`there is no ${mechanism} user ${name}: ${SCRAM_BOOTSTRAP_USERS} counts only at a cluster's first start`)
  }
  return lines
}
