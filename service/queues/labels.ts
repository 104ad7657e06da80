// A group has one label rule, because consumers with different rules would skip each other's messages. Its creation
// sets the rule. The cloud's clients cannot do that, so a group that they create takes the rule of its first receive.

import { splitList } from '../../broker/api/service-port.ts'
import { RESOURCE } from '../../broker/metadata/image.ts'
import type { GrantedGroup } from './access.ts'
import { committedOffsets } from './consumer-groups.ts'
import type { QueueContext } from './context.ts'
import { type Group, type LabelRule, labelRuleOf } from './definition.ts'
import { QueueError, unknownGroup } from './errors.ts'

/** Resolves when the group is a share group that delivers by this rule. */
export async function useLabelRule(
  context: QueueContext,
  { caller, queue, group }: GrantedGroup,
  rule: LabelRule,
  keepsLabels = false,
) {
  const { store, access } = context
  const isConsumerGroup = () => store.status(queue.id)?.consumerGroupIds.includes(group.id) === true
  let current = group
  if (group.labelRule === null || isConsumerGroup()) {
    const unset = group.isUnlabelled || keepsLabels ? labelRuleOf([], 'or') : rule
    checkRule(group.labelRule ?? configuredRule(context, group) ?? unset, rule)
    if ((await committedOffsets(context, { queue, group })) !== null) throw new QueueError('consumer-group')
    const { groups } = await store.update(caller, queue.id, (next) => {
      const latest = next.groups.find(({ id }) => id === group.id)
      if (latest === undefined || (latest.labelRule !== null && !isConsumerGroup())) return null
      const fixed = { ...latest, labelRule: latest.labelRule ?? rule, version: next.version }
      return { ...next, groups: next.groups.map((one) => (one === latest ? fixed : one)) }
    })
    const found = groups.find(({ id }) => id === group.id)
    if (found === undefined) throw unknownGroup(group.id)
    current = found
  }
  checkRule(current.labelRule ?? rule, rule)
  await access.whenReady(queue, current)
  if (isConsumerGroup()) throw new QueueError('consumer-group')
}

/** A rule that was set with Kafka's tools, for the group's share consumers. */
function configuredRule({ services }: QueueContext, { id }: Group): LabelRule | null {
  const configs = services.metadata.image.configs.of(RESOURCE.group, id)
  const labels = splitList(configs.get('milena.labels') ?? '')
  return labels.length === 0 ? null : labelRuleOf(labels, configs.get('milena.labels.match') ?? 'or')
}

function checkRule(fixed: LabelRule, asked: LabelRule): void {
  if (fixed.match === asked.match && fixed.labels.join() === asked.labels.join()) return
  const rule = fixed.labels.length === 0 ? 'no tags' : `the tags ${fixed.labels.join(` ${fixed.match} `)}`
  const advice = 'For other labels, create a group with them: milena queues groups create QUEUE NAME --label LABEL'
  throw new QueueError('other-label-rule', `This group consumes with ${rule}. ${advice}`)
}
