// What topic configs need beyond the right to set them, because they make the broker create or read another topic.

import { DELAY_ENABLE, enablesDelay, hasInlet, inletName, VIEW_SOURCE } from '../../../metadata/derived-topics.ts'
import type { Access } from '../../../security/acl/access.ts'

type Configs = readonly { readonly name: string; readonly value: string | null }[]

export function checkDerivedTopics(access: Access, topic: string, configs: Configs): boolean {
  if (!access.isRestricted) return true
  return configs.every(({ name, value }) => {
    if (name === VIEW_SOURCE && value !== null) return access.check('read', 'topic', value.trim())
    const createsInlet = name === DELAY_ENABLE && enablesDelay(value) && !hasInlet(access.image.configs, topic)
    return !createsInlet || access.checkTopicCreation(inletName(topic))
  })
}
