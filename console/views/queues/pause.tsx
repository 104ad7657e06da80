// Pauses and resumes groups, and reminds of those that are paused.

import { api } from '../../core/api.ts'
import { useAction } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { ErrorNotice, Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Group, groupUrl, type QueueProps } from './queue.ts'

export const usePauseToggle = ({ queue, reload }: QueueProps) =>
  useAction(async (group: Group) => {
    await api('POST', groupUrl(queue, group, group.paused ? '/resume' : '/pause'))
    toast(`${group.paused ? 'Resumed' : 'Paused'} the group ${group.name}`)
    reload()
  })

export function PausedGroups(props: QueueProps) {
  const toggle = usePauseToggle(props)
  const resume = (group: Group) =>
    canInProject('user') && (
      <Button small icon="play" busy={toggle.isBusy} onClick={() => toggle.run(group)}>
        Resume
      </Button>
    )
  return (
    <>
      <ErrorNotice error={toggle.error} />
      {props.groups
        .filter(({ paused }) => paused)
        .map((group) => (
          <Notice key={group.id} tone="warning" title={`The group ${group.name} is paused`} action={resume(group)}>
            Its workers see an empty queue. Messages still arrive, and still expire.
          </Notice>
        ))}
    </>
  )
}
