// Records that schema validation refuses, and topics whose validation some broker would skip.

import { printable } from '../../../host/logging/log-line.ts'
import { schemaRuleOf } from '../../config/schema-configs.ts'
import { SCHEMA_REASONS } from '../../data/produce/schema-refusals.ts'
import { isKafka } from '../../metadata/features.ts'
import { RESOURCE } from '../../metadata/image.ts'
import { check, topicSubject } from '../condition.ts'
import { clientText, MAX_LISTED } from './refusals.ts'

const manual = 'guides/schema-registry.md#validate-records'

export const schemas = check({
  what: 'the validation of schemas',
  conditions: {
    records_refused: {
      severity: 'warning',
      title: 'A topic refuses records for their schema',
      meaning:
        'They were not stored, and producers do not retry them. This is listed for 5 minutes after the last one.',
      remedy: "Correct the client's serializer or its subject name strategy, or register the schema under the subject.",
      manual,
      unit: 'refusal',
      hasPlainDetail: true,
    },
    schemas_unchecked: {
      severity: 'warning',
      title: 'A broker cannot validate schemas',
      meaning: 'It runs Kafka. While it leads a partition of the topic, any record is stored.',
      remedy: "Run Milena on the broker, or move the topic's replicas away from it.",
      manual,
      isSeenByAll: true,
      hasPlainDetail: true,
    },
  },
  start: ({ host: { clock }, config, metadata, schemaValidation }) =>
    function* () {
      // A producer retries after `unavailable`, and `requests_refused` is listed if that lasts.
      const refused = schemaValidation.refusals.all().filter((one) => one.isRecent && one.reason !== 'unavailable')
      for (const one of refused.sort((a, b) => b.recentCount - a.recentCount).slice(0, MAX_LISTED)) {
        yield {
          name: 'records_refused',
          subject: topicSubject(one.topic),
          part: SCHEMA_REASONS[one.reason],
          count: one.recentCount,
          detail: printable(`last from ${clientText(one.lastClient)}`),
          forMs: clock.monotonic() - one.recentSinceMs,
        }
      }
      const { brokers, configs, topics } = metadata.image
      const unable = [...brokers.values()].filter(isKafka)
      if (unable.length === 0) return
      let listedCount = 0
      for (const [{ type, name }, own] of configs) {
        if (type !== RESOURCE.topic || schemaRuleOf(name, own, config.get('milena.registry.topic')) === null) continue
        const partitions = topics.byName(name)?.partitions ?? []
        const holder = unable.find(({ id }) => partitions.some(({ replicas }) => replicas.includes(id)))
        if (holder === undefined) continue
        yield { name: 'schemas_unchecked', subject: topicSubject(name), detail: `broker ${holder.id}` }
        if (++listedCount === MAX_LISTED) return
      }
    },
})
