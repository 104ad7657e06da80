// The dialogs that change a compatibility level, and that delete a subject or a version.

import { useState } from 'preact/hooks'
import { LEVELS, type Level } from '../../../client/registry/subjects.ts'
import { useResource } from '../../core/resource.ts'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, SelectField } from '../../ui/fields.tsx'
import { Loaded } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { ValidatingTopics } from '../topics/validation.tsx'
import { registry } from './registry.ts'

export const meaningOf = (level: string): string | undefined => LEVELS[level as Level]

/** `subject` is null for the level of all subjects that have none of their own. */
export function LevelDialog(props: { subject: string | null; onSaved?(): void; onClose(): void }) {
  const { subject, onSaved, onClose } = props
  const stored = useResource((signal) => registry(signal).setting('config', subject), [subject])
  /** Empty for the registry's default, and null until the user chooses. */
  const [chosen, setChosen] = useState<string | null>(null)
  const save = async () => {
    await registry().changeSetting('config', subject, chosen || null)
    toast('Saved the compatibility level')
    onSaved?.()
  }
  const inherit = subject === null ? [] : [{ value: '', label: 'The registry’s default' }]
  return (
    <FormDialog
      title={subject === null ? 'Default compatibility' : 'Compatibility'}
      description={`For new versions of ${subject ?? 'each subject that has no level of its own'}.`}
      submitLabel="Save"
      canSubmit={chosen !== null}
      onSubmit={save}
      onClose={onClose}
    >
      <Loaded resource={stored}>
        {({ value, isInherited }) => {
          const level = chosen ?? (isInherited ? '' : value)
          const options = [...inherit, ...Object.keys(LEVELS)]
          return (
            <SelectField label="Level" options={options} value={level} onChange={setChosen} hint={meaningOf(level)} />
          )
        }}
      </Loaded>
    </FormDialog>
  )
}

interface DeleteProps {
  subject: string
  /** null for all. */
  version: number | null
  isSoftDeleted?: boolean
  onDeleted(): void
  onClose(): void
}

export function DeleteDialog({ subject, version, isSoftDeleted = false, onDeleted, onClose }: DeleteProps) {
  const [isPermanent, setPermanent] = useState(isSoftDeleted)
  const remove = async () => {
    await registry().delete(subject, version, isPermanent)
    toast(version === null ? `Deleted the subject ${subject}` : `Deleted version ${version}`)
    onDeleted()
  }
  return (
    <ConfirmByName
      title={version === null ? 'Delete the subject' : `Delete version ${version}`}
      name={subject}
      confirmLabel={isPermanent ? 'Delete permanently' : 'Delete'}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        {isPermanent
          ? 'Messages that were written with it can no longer be decoded, unless another subject has the same schema.'
          : 'Producers no longer find it. Messages that were written with it can still be decoded.'}
      </p>
      {!isSoftDeleted && <ValidatingTopics subject={subject} />}
      {!isSoftDeleted && <Checkbox label="Remove it permanently" value={isPermanent} onChange={setPermanent} />}
    </ConfirmByName>
  )
}
