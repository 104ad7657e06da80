// A queue's definition, its tags, policies and move tasks, and its purge and deletion.

import { useState } from 'preact/hooks'
import { NUMBERS, REFERENCES, SWITCHES } from '../../../protocol/queue-settings.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount, formatDuration } from '../../core/format.ts'
import { href, navigate, queryParam, setQuery } from '../../core/location.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ConfirmByName, FormDialog } from '../../ui/dialog.tsx'
import { Facts, Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { toast } from '../../ui/toast.tsx'
import { AtStake, DeadLetterSources } from './at-stake.tsx'
import { MoveTasks } from './move-tasks.tsx'
import { Policies } from './policies.tsx'
import { MODES, partitionCountOf, type Queue, type QueueProps, queueHref, queueUrl } from './queue.ts'
import { areValid, SettingFields, settingsBody, settingsOf } from './setting-fields.tsx'
import { Tags } from './tags.tsx'

export function QueueSettings(props: QueueProps) {
  const { queue } = props
  const [isDeleting, setDeleting] = useState(false)
  const [isPurging, setPurging] = useState(false)
  const canChange = canInProject('full')
  const { max_consume_count: attempts, dead_letter_queue_id: targetId } = queue
  const purge = async () => {
    await api('POST', queueUrl(queue, '/purge'))
    toast(`Purged the queue ${queue.name}`)
    props.reload()
  }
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
      <Button onClick={() => setPurging(true)}>Purge</Button>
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
            targetId !== undefined && [
              'Dead letter queue',
              <a class="mono" href={queueHref({ id: targetId })}>
                {targetId}
              </a>,
            ],
            ['Back-off', backoffText(queue)],
            ['Lock', formatDuration(queue.ack_wait * 1000)],
            ['Wait', formatDuration(queue.time_wait * 1000)],
            queue.delay_time > 0 && ['Delay', formatDuration(queue.delay_time)],
            ['De-duplication', deduplicationText(queue)],
            queue.queue_mode !== 'FIFO' && ['Fair between keys', queue.fair ? 'Yes' : 'No'],
            queue.queue_mode === 'NORMAL' && ['Priorities', queue.priorities ? 'Yes' : 'No'],
            ['Largest message', formatBytes(queue.max_msg_size_byte)],
            [
              'Retention',
              formatDuration(queue.retention_seconds * 1000) + (queue.expire ? '' : ', and until finished'),
            ],
            [REFERENCES.sqsGroup.label, queue.sqs_group ?? 'None'],
            ['Partitions', partitionCountOf(queue)],
            ['Created', <Time value={queue.created} />],
            ['Id', <span class="mono">{queue.id}</span>],
          ]}
        />
      </Card>
      <Policies queue={queue} onChange={props.reload} />
      <Tags queue={queue} />
      <MoveTasks {...props} />
      {isPurging && (
        <ConfirmByName
          title="Purge the queue"
          name={queue.name}
          confirmLabel="Purge"
          onConfirm={purge}
          onClose={() => setPurging(false)}
        >
          <p>All its messages are deleted for good, including the locked and delayed ones and the dead letters.</p>
          <AtStake {...props} />
        </ConfirmByName>
      )}
      {canChange && queryParam('edit') !== '' && <EditDialog {...props} />}
      {isDeleting && (
        <ConfirmByName
          title="Delete the queue"
          name={queue.name}
          confirmLabel="Delete"
          onConfirm={remove}
          onClose={() => setDeleting(false)}
        >
          <p>
            Its messages, its schedules, its {formatCount(queue.group_count, 'group')} and all dead letters are deleted
            for good.
          </p>
          <AtStake {...props} />
          {queue.is_dead_letter_queue && <DeadLetterSources queue={queue} />}
        </ConfirmByName>
      )}
    </>
  )
}

function backoffText({ backoff }: Queue): string {
  if (backoff === undefined) return 'None'
  const { initial_delay: firstMs, factor, max_delay: maxMs, jitter } = backoff
  return `${formatDuration(firstMs)}, times ${factor} up to ${formatDuration(maxMs)}, jitter ${jitter}`
}

const deduplicationText = (queue: Queue): string =>
  `For ${formatDuration(queue.deduplication_window * 1000)}, by id${queue.deduplicate_by_content ? ' or content' : ''}`

function EditDialog({ queue, groups, reload }: QueueProps) {
  const [before] = useState(settingsOf(queue))
  const [settings, setSettings] = useState(before)
  const [isConfirming, setConfirming] = useState(false)
  const body = settingsBody(queue.queue_mode, settings, before)
  const seconds = Number(body[NUMBERS.retentionMs.field] ?? queue.retention_seconds)
  const expires = Boolean(body[SWITCHES.expires.field] ?? queue.expire)
  const deletesSooner = seconds < queue.retention_seconds || (expires && !queue.expire)
  const close = () => setQuery({ edit: null })
  const save = async () => {
    await api('PATCH', queueUrl(queue), { body })
    toast('Saved the settings')
    reload()
  }
  const ask = () => {
    setConfirming(true)
    return 'keep-open'
  }
  const older = `older than ${formatDuration(seconds * 1000)}`
  const confirmation = isConfirming && (
    <ConfirmByName
      title={expires ? 'Let unfinished messages expire sooner' : 'Shorten the retention'}
      name={queue.name}
      confirmLabel="Save and delete"
      onConfirm={() => save().then(close)}
      onClose={() => setConfirming(false)}
    >
      {expires ? (
        <>
          <p>
            Every message that is {older} is deleted for good, at once and from now on, even if no worker has had it.
            Dead letters expire too, but not in their first 72 hours. These are at risk:
          </p>
          <AtStake groups={groups} />
          {groups.length === 0 && <p>All its messages, because it has no group yet.</p>}
        </>
      ) : (
        <p>
          Finished messages that are {older} are deleted for good, so that no reset brings them back. Unfinished ones
          stay.
        </p>
      )}
    </ConfirmByName>
  )
  return (
    <>
      <FormDialog
        title={`Edit ${queue.name}`}
        submitLabel="Save"
        canSubmit={areValid(settings)}
        onSubmit={deletesSooner ? ask : save}
        onClose={close}
      >
        <SettingFields
          mode={queue.queue_mode}
          queue={queue}
          groups={groups}
          value={settings}
          onChange={(change) => setSettings({ ...settings, ...change })}
        />
      </FormDialog>
      {confirmation}
    </>
  )
}
