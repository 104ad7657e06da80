// A topic's schema validation: its switches, and the warnings before a change after which writes are refused.

import { subjectOf } from '../../../client/payloads/formats.ts'
import {
  contentConfigOf,
  enablingConfigs,
  idConfigOf,
  type OwnConfigs,
  PARTS,
  type Part,
  ruleIn,
} from '../../../protocol/records/schema-rule.ts'
import type { ListedTopic } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { ApiError } from '../../core/http.ts'
import { useResource } from '../../core/resource.ts'
import { SelectField } from '../../ui/fields.tsx'
import { Columns } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { registry } from '../schemas/registry.ts'

const CHECKS = [
  { value: 'off', label: 'Off' },
  { value: 'id', label: 'The schema id' },
  { value: 'content', label: 'The schema id and the content' },
] as const
type Check = (typeof CHECKS)[number]['value']

const MAX_NAMED_TOPICS = 10

interface FieldsProps {
  own: OwnConfigs
  disabled?: boolean
  /** null removes a config. */
  onChange(changes: OwnConfigs): void
}

export function ValidationFields({ own, disabled, onChange }: FieldsProps) {
  const checkOf = (part: Part): Check => {
    const enabling = enablingConfigs(own, part)
    return enabling.includes(contentConfigOf(part)) ? 'content' : enabling.length > 0 ? 'id' : 'off'
  }
  const choose = (part: Part, check: Check) => {
    const changes = new Map<string, string | null>(enablingConfigs(own, part).map((name) => [name, null]))
    onChange(check === 'off' ? changes : changes.set((check === 'id' ? idConfigOf : contentConfigOf)(part), 'true'))
  }
  return (
    <Columns>
      {PARTS.toReversed().map((part) => (
        <SelectField
          key={part}
          label={`Schema validation of ${part}s`}
          options={CHECKS}
          disabled={disabled}
          value={checkOf(part)}
          onChange={(check) => choose(part, check)}
        />
      ))}
    </Columns>
  )
}

/** The subjects that are named after the topic, and that its rule needs. */
function subjectsOf(topic: string, own: OwnConfigs): string[] {
  const rule = ruleIn(topic, own)
  return PARTS.flatMap((part) =>
    rule?.[part]?.strategy === 'TopicNameStrategy' ? rule.context + subjectOf(topic, part) : [],
  )
}

/** For the configs that a topic is about to get. */
export function MissingSubjects({ topic, own }: { topic: string; own: OwnConfigs }) {
  const subjects = subjectsOf(topic, own)
  const load = async (signal: AbortSignal) => {
    const ifMissing = (subject: string) => (error: unknown) => {
      if (error instanceof ApiError && error.status === 404) return [subject]
      throw error
    }
    const lookUp = (subject: string) =>
      registry(signal)
        .versions(subject)
        .then(() => [], ifMissing(subject))
    return (await Promise.all(subjects.map(lookUp))).flat()
  }
  const missing = useResource(load, [subjects.join()])
  if (subjects.length === 0) return null
  return (
    <Loaded resource={missing}>
      {(names) =>
        names.length > 0 && (
          <Notice tone="warning" title={`Writes to ${topic} will be refused`}>
            That lasts until a producer or you register a schema in {names.join(' and ')}.
          </Notice>
        )
      }
    </Loaded>
  )
}

/** For a subject or a version that is about to be deleted. */
export function ValidatingTopics({ subject }: { subject: string }) {
  const query = { subject, counts: false, limit: MAX_NAMED_TOPICS }
  const load = (signal: AbortSignal) =>
    api<{ total: number; topics: ListedTopic[] }>('GET', '/milena/v1/topics', { query, signal })
  return (
    <Loaded resource={useResource(load, [subject])}>
      {({ total, topics }) =>
        total > 0 && (
          <Notice tone="warning" title="Writes with what you delete will be refused">
            These topics validate their messages by this subject: {topics.map(({ name }) => name).join(', ')}
            {total > topics.length && ` and ${total - topics.length} more`}.
          </Notice>
        )
      }
    </Loaded>
  )
}
