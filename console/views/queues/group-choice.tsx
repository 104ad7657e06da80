// The group that a tab shows. It is in the URL, and stays the same from tab to tab.

import { queryParam, setQuery } from '../../core/location.ts'
import { canInProject } from '../../core/session.ts'
import { LinkButton } from '../../ui/button.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { EmptyState } from '../../ui/states.tsx'
import { type Group, type Queue, queueHref } from './queue.ts'

/** Without a choice in the URL: the first group that `isPreferred`, or else the first. */
export function chosenGroup(groups: readonly Group[], isPreferred?: (group: Group) => boolean): Group | undefined {
  const named = groups.find(({ id, name }) => [id, name].includes(queryParam('group')))
  return named ?? groups.find((group) => isPreferred?.(group)) ?? groups[0]
}

export function GroupSelect(props: { groups: readonly Group[]; group: Group; note?(group: Group): string }) {
  const { groups, group, note } = props
  return (
    <SelectField
      label="Group"
      options={groups.map((one) => ({ value: one.name, label: one.name + (note?.(one) ?? '') }))}
      value={group.name}
      onChange={(name) => setQuery({ group: name, message: null })}
    />
  )
}

export function NoGroups({ queue }: { queue: Queue }) {
  const create = canInProject('full') && (
    <LinkButton icon="plus" href={queueHref(queue, 'groups', { create: 1 })}>
      Create group
    </LinkButton>
  )
  return (
    <EmptyState icon="group" title="No groups yet" action={create}>
      Every group gets each message of the queue, and shares the messages out among its workers.
    </EmptyState>
  )
}
