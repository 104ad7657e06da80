// Cancels a message: the one that is open, or one whose id the user enters.

import { useState } from 'preact/hooks'
import { ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { Cancelled } from '../../../service/api/dms/queues/control.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { setQuery } from '../../core/location.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { toast } from '../../ui/toast.tsx'
import { isKafkaMode, type Queue, queueUrl } from './queue.ts'

const REFUSALS = {
  too_late: 'It is too late: a worker holds the message, or a group is done with it.',
  not_found: 'No waiting or recent message has this id.',
}

/** Replaces the panel of a message that has an id with the dialog. */
export function CancelButton({ queue, message }: { queue: Queue; message: Message }) {
  const id = message.headers.findLast(({ name }) => name === ID_HEADER)?.value?.data
  if (!id || isKafkaMode(queue.queue_mode)) return null
  return (
    <div>
      <Button icon="close" onClick={() => setQuery({ message: null, cancel: id })}>
        Cancel this message
      </Button>
    </div>
  )
}

export function CancelDialog(props: { queue: Queue; id: string; onDone(): void; onClose(): void }) {
  const [id, setId] = useState(props.id)
  const cancel = async () => {
    const body = { ids: [id.trim()] }
    const { result } = (await api<Cancelled>('POST', queueUrl(props.queue, '/messages/cancel'), { body })).messages[0]!
    if (result !== 'cancelled') throw new Error(REFUSALS[result])
    toast('Cancelled the message')
    props.onDone()
  }
  return (
    <FormDialog
      title="Cancel a message"
      description="No group will get it. This cannot be undone."
      submitLabel="Never deliver it"
      closeLabel="Keep it"
      danger
      onSubmit={cancel}
      onClose={props.onClose}
    >
      <TextField label="Message id" required mono hint="As its send has returned it" value={id} onChange={setId} />
    </FormDialog>
  )
}
