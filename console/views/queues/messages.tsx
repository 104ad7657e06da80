// The messages of a queue: all that it retains, or those that one group has yet to acknowledge.

import { useState } from 'preact/hooks'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { Button } from '../../ui/button.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Toolbar } from '../../ui/layout.tsx'
import { EmptyState } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { MessageBrowser } from '../messages/browser.tsx'
import { ImportDialog } from '../messages/import-dialog.tsx'
import { CancelButton } from './cancel.tsx'
import { Fate, type State, StateBadge } from './fate.tsx'
import { ID_COLUMN } from './job.tsx'
import { groupUrl, POLL_MS, partitionCountOf, type QueueMessage, type QueueProps, queueUrl } from './queue.ts'

type OpenMessage = QueueMessage & { readonly state: State; readonly delivery_count: number }

const GROUP_COLUMNS: readonly Column<OpenMessage>[] = [
  { title: 'State', kind: 'narrow', cell: ({ state }) => <StateBadge state={state} /> },
  { title: 'Attempts', kind: 'number', cell: (message) => message.delivery_count },
]

export function Messages(props: QueueProps & { version: number; onSend(original?: Message): void }) {
  const { queue, groups, version, onSend } = props
  const [refreshCount, setRefreshCount] = useState(0)
  const [isImporting, setImporting] = useState(false)
  const refresh = () => setRefreshCount((count) => count + 1)
  const group = groups.find(({ name }) => name === queryParam('backlog'))
  const options = [
    { value: '', label: 'All messages' },
    ...groups.map(({ name }) => ({ value: name, label: `Backlog of ${name}` })),
  ]
  const actions = (
    <>
      <Button icon="upload" onClick={() => setImporting(true)}>
        Import
      </Button>
      <Button icon="refresh" onClick={refresh}>
        Refresh
      </Button>
      {isImporting && (
        <ImportDialog
          url={queueUrl(queue, '/messages/import')}
          target={queue.name}
          onSent={refresh}
          onClose={() => setImporting(false)}
        />
      )}
    </>
  )
  const first = (
    <Button icon="send" onClick={() => onSend()}>
      Send the first one
    </Button>
  )
  const empty = group ? (
    <EmptyState icon="success" title={`The group ${group.name} has nothing left to do`} />
  ) : (
    <EmptyState icon="message" title="No messages yet" action={first}>
      Messages stay here for the retention time, acknowledged or not. Looking at them consumes nothing.
    </EmptyState>
  )
  return (
    <>
      <Toolbar end={actions}>
        <SelectField
          label="Show"
          hideLabel
          options={options}
          value={group?.name ?? ''}
          onChange={(backlog) => setQuery({ backlog })}
        />
      </Toolbar>
      <MessageBrowser<OpenMessage>
        url={group ? groupUrl(queue, group, '/messages') : queueUrl(queue, '/messages')}
        name={queue.name}
        partitionCount={partitionCountOf(queue)}
        version={`${version}:${refreshCount}`}
        pollMs={group && POLL_MS}
        idColumn={ID_COLUMN}
        columns={group ? GROUP_COLUMNS : []}
        extra={(message) => (
          <>
            <Fate queue={queue} partition={message.partition} offset={message.offset} />
            <CancelButton {...{ queue, message }} />
          </>
        )}
        onResend={onSend}
        empty={empty}
      />
    </>
  )
}
