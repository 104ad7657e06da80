// Validates the configs of tiered storage on a topic, with Kafka's messages where it has the same rule. Source:
// LogConfig.validateTopicLogConfigValues.

import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { TopicConfigValues } from '../../config/log-configs.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import { hasBucket } from '../../metadata/features.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { ControllerState } from '../decision.ts'

const ENABLE = 'remote.storage.enable'
const INHERITED = -2

/** `values`: the topic's configs after the change. */
export function tieringFault({ image, config }: ControllerState, topic: string, values: TopicConfigValues) {
  const wasTiered = config.topicValues(image.configs.of(RESOURCE.topic, topic))[ENABLE]
  if (!values[ENABLE]) {
    if (!wasTiered || values['remote.log.delete.on.disable']) return null
    return (
      'It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and ' +
      'turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to ' +
      'disable remote storage and delete all remote data, please set ' +
      '`remote.storage.enable=false,remote.log.delete.on.disable=true`.'
    )
  }
  const without = [...image.brokers.values()].filter((broker) => !hasBucket(broker)).map(({ id }) => id)
  if (!wasTiered && without.length > 0) {
    const disabled =
      'Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.'
    return without.length === image.brokers.size ? disabled : `${disabled} It is off on broker ${without.join(', ')}.`
  }
  // Records in the bucket would escape the limit of its storage.
  if (config.get('milena.remote.instance') !== null) return 'The topics of a dedicated instance cannot be tiered.'
  if (isInternalTopic(topic) || delayTargetOf(image.configs, topic) !== null) return `${topic} cannot be tiered.`
  if (values['cleanup.policy'].includes('compact')) {
    return 'Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.'
  }
  return limitFault(values, 'bytes') ?? limitFault(values, 'ms')
}

function limitFault(values: TopicConfigValues, unit: 'bytes' | 'ms'): string | null {
  const [localName, totalName] = [`local.retention.${unit}`, `retention.${unit}`] as const
  const [local, total] = [values[localName], values[totalName]]
  if (local === INHERITED || local === total) return null
  if (total > -1 && (local === -1 || local > total)) {
    const rule =
      local === -1
        ? `must not be -1 as ${totalName} value is set as ${total}.`
        : `must not be more than ${totalName} property value: ${total}`
    return `Invalid value ${local} for configuration ${localName}: Value ${rule}`
  }
  if (!values['remote.log.copy.disable']) return null
  return (
    `When \`remote.log.copy.disable\` is set to true, the \`${localName}\` and \`${totalName}\` must be set to the ` +
    'identical value because there will be no more logs copied to the remote storage.'
  )
}
