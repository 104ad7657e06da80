// Pauses and resumes groups, and reminds of those that are paused.

import { api } from '../../core/api.ts'
import { formatTime } from '../../core/format.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Badge } from '../../ui/display.tsx'
import { Notice } from '../../ui/states.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Group, groupUrl, type QueueProps } from './queue.ts'

/** Without a noun it is a small button, for a row or a notice that names the group. */
export function PauseButton(props: Omit<QueueProps, 'groups'> & { group: Group; noun?: 'queue' | 'group' }) {
  const { queue, group, noun, reload } = props
  if (!canInProject('user')) return null
  const toggle = async () => {
    await api('POST', groupUrl(queue, group, group.paused ? '/resume' : '/pause'))
    toast(`${group.paused ? 'Resumed' : 'Paused'} the group ${group.name}`)
    reload()
  }
  return (
    <Button small={noun === undefined} icon={group.paused ? 'play' : 'pause'} onClick={toggle}>
      {group.paused ? 'Resume' : 'Pause'} {noun}
    </Button>
  )
}

/** `names` are those of the paused groups, and `groupCount` counts all groups. */
export function PausedBadge({ names = [], groupCount }: { names?: readonly string[]; groupCount: number }) {
  if (names.length === 0) return null
  return (
    <Badge tone="warning" dot title={names.join(', ')}>
      {names.length < groupCount ? `${names.length} of ${groupCount} groups paused` : 'Paused'}
    </Badge>
  )
}

const untilOf = ({ paused_until: untilMs }: Group): string => (untilMs ? ` until ${formatTime(untilMs)}` : '')

export function PausedGroups(props: QueueProps) {
  return (
    <>
      {props.groups
        .filter(({ paused }) => paused)
        .map((group) => (
          <Notice
            key={group.id}
            tone="warning"
            title={`The group ${group.name} is paused${untilOf(group)}`}
            action={<PauseButton {...props} group={group} />}
          >
            Its workers see an empty queue. Messages still arrive{props.queue.expire && ', and still expire'}.
          </Notice>
        ))}
    </>
  )
}
