// The dead letters that a dead letter queue has received. They are its backlog, so a move task returns them.

import { useState } from 'preact/hooks'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Notice } from '../../ui/states.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { chosenGroup, GroupSelect, NoGroups } from './group-choice.tsx'
import { ID_COLUMN } from './job.tsx'
import { MoveDialog, MoveTasks } from './move-tasks.tsx'
import { groupUrl, POLL_MS, partitionCountOf, type QueueMessage, type QueueProps } from './queue.ts'

export function ReceivedLetters({ queue, groups, reload, onSend }: QueueProps & { onSend(original: Message): void }) {
  const [isMoving, setMoving] = useState(false)
  const group = chosenGroup(groups, ({ name }) => name === queue.sqs_group)
  if (group === undefined) return <NoGroups queue={queue} />
  if (!canInProject('user')) return <Notice>Reading and moving dead letters needs the role user.</Notice>
  const move = (
    <Button icon="undo" disabled={group.available_messages === 0} onClick={() => setMoving(true)}>
      Move all back
    </Button>
  )
  return (
    <>
      <Toolbar end={move}>
        {groups.length > 1 && <GroupSelect {...{ groups, group }} />}
        <span class="muted">This is a dead letter queue. It holds the messages that have failed in other queues.</span>
      </Toolbar>
      <MessageBrowser<QueueMessage>
        url={groupUrl(queue, group, '/messages')}
        name={queue.name}
        partitionCount={partitionCountOf(queue)}
        pollMs={POLL_MS}
        idColumn={ID_COLUMN}
        onResend={onSend}
        empty={<EmptyState icon="success" title="No dead letters are waiting" />}
      />
      <MoveTasks {...{ queue, groups, reload }} />
      {isMoving && <MoveDialog {...{ queue, reload }} groups={[group]} onClose={() => setMoving(false)} />}
    </>
  )
}
