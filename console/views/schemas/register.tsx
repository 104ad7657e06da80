// The dialog for a new subject or version. The schema is checked first, and can be saved only as it was checked.

import { useState } from 'preact/hooks'
import { layOut } from '../../../client/registry/schema-text.ts'
import {
  FORMAT_NAMES,
  isSubjectName,
  type Reference,
  type SchemaDraft,
  type SchemaType,
  type SubjectVersion,
} from '../../../client/registry/subjects.ts'
import { navigate } from '../../core/location.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { type Pair, PairsField, SelectField, TextArea, TextField } from '../../ui/fields.tsx'
import { Columns, Disclosure } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { Difference } from './difference.tsx'
import { registry, subjectHref } from './registry.ts'

const FORMATS = Object.entries(FORMAT_NAMES).map(([value, label]) => ({ value: value as SchemaType, label }))

const EXAMPLES: Readonly<Record<SchemaType, string>> = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}]}',
  PROTOBUF: 'syntax = "proto3";\n\nmessage Order {\n  string id = 1;\n}',
  JSON: '{"type": "object", "properties": {"id": {"type": "string"}}}',
}

interface Verdict {
  /** The form's values when it was checked. */
  readonly key: string
  readonly draft: SchemaDraft
  readonly previous: SubjectVersion | null
  readonly isCompatible: boolean
  readonly problems: readonly string[]
}

function referenceOf({ name, value }: Pair): Reference {
  const [, subject, version] = /^(.+):(\d{1,9})$/.exec(value.trim()) ?? []
  if (subject === undefined || name.trim() === '') throw new Error('A reference needs a name, and SUBJECT:VERSION.')
  return { name: name.trim(), subject, version: Number(version) }
}

/** `latest` is the version to start from; null for a new subject. */
export function RegisterDialog(props: { latest: SubjectVersion | null; onSaved?(): void; onClose(): void }) {
  const { latest, onSaved, onClose } = props
  const [name, setName] = useState('')
  const [schemaType, setSchemaType] = useState(latest?.schemaType ?? 'AVRO')
  const [schema, setSchema] = useState(() => (latest === null ? '' : layOut(latest)))
  const [pairs, setPairs] = useState<readonly Pair[]>(
    latest?.references.map(({ name, subject, version }) => ({ name, value: `${subject}:${version}` })) ?? [],
  )
  const [checked, setChecked] = useState<Verdict | null>(null)
  const subject = latest?.subject ?? name.trim()
  const key = JSON.stringify([subject, schemaType, schema, pairs])
  const verdict = checked?.key === key ? checked : null

  const check = async () => {
    const draft = { schemaType, schema, references: pairs.filter((pair) => pair.name || pair.value).map(referenceOf) }
    const [result, previous] = await Promise.all([registry().check(subject, draft), registry().find(subject, 'latest')])
    setChecked({ key, draft, previous, ...result })
    return 'keep-open'
  }
  const save = async (draft: SchemaDraft) => {
    const { version, isNew } = await registry().register(subject, draft)
    toast(`${isNew ? 'Registered' : 'The schema is already'} version ${version} of ${subject}`)
    navigate(subjectHref(subject, '', { version }))
    onSaved?.()
  }
  return (
    <FormDialog
      title={latest === null ? 'Create a subject' : 'Add a version'}
      description={latest?.subject}
      size="wide"
      submitLabel={verdict?.isCompatible ? 'Register' : 'Check'}
      canSubmit={isSubjectName(subject) && schema.trim() !== ''}
      onSubmit={verdict?.isCompatible ? () => save(verdict.draft) : check}
      onClose={onClose}
    >
      {latest === null && (
        <Columns>
          <TextField
            label="Subject"
            mono
            required
            value={name}
            onChange={setName}
            hint="Serializers look for TOPIC-value and TOPIC-key."
          />
          <SelectField<SchemaType> label="Format" options={FORMATS} value={schemaType} onChange={setSchemaType} />
        </Columns>
      )}
      <TextArea label="Schema" mono rows={12} placeholder={EXAMPLES[schemaType]} value={schema} onChange={setSchema} />
      <Disclosure summary="References" open={latest !== null && latest.references.length > 0}>
        <PairsField
          label="Schemas that this one uses"
          noun="reference"
          hint="The name is the type, import or $ref in this schema. The value is SUBJECT:VERSION."
          value={pairs}
          onChange={setPairs}
        />
      </Disclosure>
      {verdict && <Outcome verdict={verdict} />}
    </FormDialog>
  )
}

/** The outcome may be below the visible part of the dialog. */
const reveal = (element: HTMLElement | null): void => element?.scrollIntoView({ block: 'nearest' })

function Outcome({ verdict: { draft, previous, isCompatible, problems } }: { verdict: Verdict }) {
  return (
    <div class="stack" role="status" ref={reveal}>
      {!isCompatible ? (
        <Notice tone="danger" title="The schema is not compatible">
          {problems.map((problem) => (
            <p key={problem}>{problem}</p>
          ))}
        </Notice>
      ) : previous === null ? (
        <Notice tone="success" title="The schema is valid" />
      ) : (
        <Notice tone="success" title="The schema is compatible">
          It would follow version {previous.version} of {previous.subject}.
        </Notice>
      )}
      {previous && <Difference from={previous} to={draft} />}
    </div>
  )
}
