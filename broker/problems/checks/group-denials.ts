// ACLs that deny a group while some broker ignores them. Nothing else shows this, since their members are served.

import type { AclsImage } from '../../metadata/acls-image.ts'
import { isKafka } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { groupDenialsIn } from '../../security/acl/group-acls.ts'
import { CLUSTER, check } from '../condition.ts'

export const groupDenials = check({
  what: 'the ACLs of groups',
  conditions: {
    group_denials_ignored: {
      severity: 'warning',
      title: 'ACLs that deny groups are ignored',
      meaning: 'The members of these groups can do whatever their other ACLs allow.',
      remedy: 'Run Milena on every broker, or replace them with denials of users. `milena acls list` shows them.',
      manual: 'guides/security.md#acls-for-groups',
      unit: 'ACL',
      isSeenByAll: true,
      hasPlainDetail: true,
    },
  },
  start({ config, metadata }) {
    let counted: AclsImage | null = null
    let count = 0
    return function* () {
      const { image } = metadata
      const detail = config.get('authorizer.class.name') === '' ? null : whyIgnored(image)
      if (detail === null) return
      if (image.acls !== counted) count = countGroupDenials(image.acls)
      counted = image.acls
      if (count > 0) yield { name: 'group_denials_ignored', subject: CLUSTER, count, detail }
    }
  },
})

function whyIgnored({ brokers }: MetadataImage): string | null {
  const broker = [...brokers.values()].find(isKafka)
  return broker === undefined ? null : `broker ${broker.id} is Kafka`
}

function countGroupDenials(acls: AclsImage): number {
  let count = 0
  for (const pattern of acls.patterns()) count += groupDenialsIn(pattern).length
  return count
}
