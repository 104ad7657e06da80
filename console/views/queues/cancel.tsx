// Cancels a message: the button in its panel, and the confirmation.

import { ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { Cancelled } from '../../../service/api/dms/queues/control.ts'
import type { Job } from '../../../service/api/dms/queues/jobs.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { ErrorNotice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { loadJob } from './job.tsx'
import { POLL_MS, type Queue, queueUrl } from './queue.ts'

const REFUSALS = {
  too_late: 'It is too late: a worker holds the message, or a group is done with it.',
  not_found: 'No waiting or recent message has this id.',
}

/** Replaces the panel of a message that can be cancelled with the dialog. */
export function CancelButton({ queue, message }: { queue: Queue; message: Message }) {
  const id = message.headers.findLast(({ name }) => name === ID_HEADER)?.value?.data
  const load = async (signal: AbortSignal): Promise<Job | null> =>
    id ? JSON.parse(await loadJob(queue, id, signal)) : null
  const job = useResource(load, [id], { pollMs: POLL_MS })
  if (!job.data?.cancellable) return <ErrorNotice error={job.error} />
  return (
    <div>
      <Button icon="close" onClick={() => setQuery({ message: null, cancel: id })}>
        Cancel this message
      </Button>
    </div>
  )
}

export function CancelDialog(props: { queue: Queue; id: string; onDone(): void; onClose(): void }) {
  const { id } = props
  const cancel = async () => {
    const body = { ids: [id] }
    const { result } = (await api<Cancelled>('POST', queueUrl(props.queue, '/messages/cancel'), { body })).messages[0]!
    if (result !== 'cancelled') throw new Error(REFUSALS[result])
    toast('Cancelled the message')
    props.onDone()
  }
  return (
    <FormDialog
      title="Cancel the message"
      description="No group will get it. This cannot be undone."
      submitLabel="Never deliver it"
      closeLabel="Keep it"
      danger
      onSubmit={cancel}
      onClose={props.onClose}
    >
      <p class="mono">{id}</p>
    </FormDialog>
  )
}
