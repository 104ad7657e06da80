// A queue's definition, its tags and policies, and its deletion.

import { useState } from 'preact/hooks'
import { api } from '../../core/api.ts'
import { formatCount } from '../../core/format.ts'
import { href, navigate, queryParam, setQuery } from '../../core/location.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Facts, Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { Policies } from './policies.tsx'
import { MODES, type QueueProps, queueUrl } from './queue.ts'
import { SettingFields, settingsBody, settingsOf } from './setting-fields.tsx'
import { Tags } from './tags.tsx'

export function QueueSettings(props: QueueProps) {
  const { queue } = props
  const [isDeleting, setDeleting] = useState(false)
  const canChange = canInProject('full')
  const attempts = queue.max_consume_count
  const remove = async () => {
    await api('DELETE', queueUrl(queue))
    navigate(href('/queues'), { replace: true })
    toast(`Deleted the queue ${queue.name}`)
  }
  const actions = canChange && (
    <>
      <Button icon="edit" onClick={() => setQuery({ edit: 1 })}>
        Edit settings
      </Button>
      <Button kind="danger" icon="trash" onClick={() => setDeleting(true)}>
        Delete queue
      </Button>
    </>
  )
  return (
    <>
      <Card title="Definition" actions={actions}>
        <Facts
          facts={[
            ['Type', MODES[queue.queue_mode].label],
            ['Dead letters', attempts === undefined ? 'Off' : `After ${formatCount(attempts, 'attempt')}`],
            ['Retention', formatCount(queue.reservation / 60, 'hour')],
            ['Partitions', queue.partition_count],
            ['Created', <Time value={queue.created} />],
            ['Id', <span class="mono">{queue.id}</span>],
          ]}
        />
      </Card>
      <Policies queue={queue} onChange={props.reload} />
      <Tags queue={queue} />
      {canChange && queryParam('edit') !== '' && <EditDialog {...props} />}
      {isDeleting && (
        <ConfirmByName
          title="Delete the queue"
          name={queue.name}
          confirmLabel="Delete"
          onConfirm={remove}
          onClose={() => setDeleting(false)}
        >
          <p>Its messages, its {formatCount(queue.group_count, 'group')} and all dead letters are deleted for good.</p>
        </ConfirmByName>
      )}
    </>
  )
}

function EditDialog({ queue, reload }: QueueProps) {
  const [settings, setSettings] = useState(settingsOf(queue))
  const save = async () => {
    await api('PATCH', queueUrl(queue), { body: settingsBody(queue.queue_mode, settings) })
    toast('Saved the settings')
    reload()
  }
  return (
    <FormDialog
      title={`Edit ${queue.name}`}
      submitLabel="Save"
      onSubmit={save}
      onClose={() => setQuery({ edit: null })}
    >
      <SettingFields
        mode={queue.queue_mode}
        keepsDeadLetters={queue.max_consume_count !== undefined}
        value={settings}
        onChange={setSettings}
      />
    </FormDialog>
  )
}
