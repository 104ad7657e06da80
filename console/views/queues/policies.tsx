// The policies that share a queue with other projects, or deny actions to users.

import { useState } from 'preact/hooks'
import type { PolicyList } from '../../../service/api/dms/queues/policies.ts'
import { api } from '../../core/api.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { Checkbox, SelectField, TextField } from '../../ui/fields.tsx'
import { Card, Columns } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { POLL_MS, type Queue, queueUrl } from './queue.ts'

const EVERYTHING = 'DMS:*'
const ACTIONS: Readonly<Record<string, string>> = {
  [EVERYTHING]: 'Everything',
  'DMS:GetQueue': 'See the queue',
  'DMS:GetGroups': 'See groups',
  'DMS:ProduceMessages': 'Send',
  'DMS:ConsumeMessages': 'Read and receive',
  'DMS:AckMessages': 'Acknowledge',
  'DMS:ResetOffsets': 'Reset and pause groups',
  'DMS:CreateGroup': 'Create groups',
  'DMS:DeleteGroup': 'Delete groups',
  'DMS:ConsumeDeadLetters': 'Read dead letters',
  'DMS:AckDeadLetters': 'Acknowledge dead letters',
  'DMS:ResendDeadLetters': 'Redrive dead letters',
}

type Policy = PolicyList['policies'][number]

export function Policies({ queue, onChange }: { queue: Pick<Queue, 'id'>; onChange(): void }) {
  const url = queueUrl(queue, '/policies')
  const load = async (signal?: AbortSignal) => (await api<PolicyList>('GET', url, { signal })).policies
  const policies = useResource(load, [url], { pollMs: POLL_MS })
  const [dialog, setDialog] = useState<{ kind: 'edit' | 'remove'; policy: Policy | null } | null>(null)
  const canChange = canInProject('full')
  const close = () => setDialog(null)

  /** The route replaces all policies, so the change is applied to the latest list rather than the one on screen. */
  const replace = async (old: Policy | null, added: readonly Policy[]) => {
    try {
      const latest = await load()
      const at = old === null ? latest.length : latest.findIndex((one) => JSON.stringify(one) === JSON.stringify(old))
      if (at < 0) throw new Error('Somebody else has changed this policy. Close the dialog to see it.')
      await api('PUT', url, { body: { policies: latest.toSpliced(at, 1, ...added) } })
      toast('Saved the policies')
    } finally {
      policies.reload()
      onChange()
    }
  }
  const add = canChange && (
    <Button icon="plus" onClick={() => setDialog({ kind: 'edit', policy: null })}>
      Add policy
    </Button>
  )
  const actions = ([index, policy]: [number, Policy]) => (
    <>
      <Button
        kind="ghost"
        small
        icon="edit"
        label={`Edit policy ${index + 1}`}
        onClick={() => setDialog({ kind: 'edit', policy })}
      />
      <Button
        kind="ghost"
        small
        icon="trash"
        label={`Remove policy ${index + 1}`}
        onClick={() => setDialog({ kind: 'remove', policy })}
      />
    </>
  )
  return (
    <Card
      title="Policies"
      description="Allow shares the queue beyond its project. Deny always wins."
      actions={add}
      flush
    >
      <Loaded resource={policies}>
        {(rows) => (
          <Table
            label="Policies"
            rows={[...rows.entries()]}
            rowKey={([index]) => index}
            empty={
              <EmptyState icon="shield" title="No policies">
                Only the members of this project can use the queue, as far as their roles allow.
              </EmptyState>
            }
            columns={[
              {
                title: 'Effect',
                kind: 'narrow',
                cell: ([, { effect }]) => <Badge tone={effect === 'Deny' ? 'danger' : 'success'}>{effect}</Badge>,
              },
              { title: 'Users', cell: ([, { users }]) => users.join(', ') },
              { title: 'What', cell: ([, policy]) => policy.actions.map((name) => ACTIONS[name] ?? name).join(', ') },
              canChange && { title: 'Actions', kind: 'actions', cell: actions },
            ]}
          />
        )}
      </Loaded>
      {dialog?.kind === 'edit' && (
        <PolicyDialog policy={dialog.policy} onSave={(policy) => replace(dialog.policy, [policy])} onClose={close} />
      )}
      {dialog?.kind === 'remove' && (
        <ConfirmByName
          title="Remove the policy"
          name={dialog.policy?.users[0] ?? ''}
          confirmLabel="Remove"
          onConfirm={() => replace(dialog.policy, [])}
          onClose={close}
        >
          <p>It stops applying to {dialog.policy?.users.join(', ')} at once.</p>
        </ConfirmByName>
      )}
    </Card>
  )
}

function PolicyDialog(props: { policy: Policy | null; onSave(policy: Policy): unknown; onClose(): void }) {
  const { policy, onSave, onClose } = props
  const [effect, setEffect] = useState(policy?.effect ?? 'Allow')
  const [users, setUsers] = useState(policy?.users.join(', ') ?? '')
  const [actions, setActions] = useState(policy?.actions ?? [])
  const isEverything = actions.includes(EVERYTHING)
  const save = () => {
    const names = users.split(',').map((name) => name.trim())
    return onSave({
      effect,
      users: names.filter((name) => name !== ''),
      actions: isEverything ? [EVERYTHING] : actions,
    })
  }
  return (
    <FormDialog
      title={policy === null ? 'Add a policy' : 'Edit the policy'}
      size="wide"
      submitLabel="Save"
      canSubmit={actions.length > 0}
      onSubmit={save}
      onClose={onClose}
    >
      <Columns>
        <TextField
          label="Users"
          required
          mono
          hint="Names, project:NAME, or * for everybody; separated by commas"
          value={users}
          onChange={setUsers}
        />
        <SelectField<typeof effect> label="Effect" options={['Allow', 'Deny']} value={effect} onChange={setEffect} />
      </Columns>
      <fieldset class="field">
        <legend>Actions</legend>
        <Columns>
          {Object.entries(ACTIONS).map(([name, label]) => (
            <Checkbox
              key={name}
              label={label}
              disabled={isEverything && name !== EVERYTHING}
              value={isEverything || actions.includes(name)}
              onChange={(isOn) => setActions(isOn ? [...actions, name] : actions.filter((one) => one !== name))}
            />
          ))}
        </Columns>
      </fieldset>
    </FormDialog>
  )
}
