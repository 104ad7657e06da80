// A member of a share group, as the log stores it. The object is immutable. Partitions are not exclusive in a share
// group, so a member gets its target assignment at once, without a revocation.

import { type Assignment, NO_PARTITIONS } from '../modern/assignment.ts'
import { type ModernMember, NEW_MEMBER } from '../modern/modern-group.ts'

export interface ShareMember extends ModernMember {
  readonly subscribedTopicNames: ReadonlySet<string>
  readonly assigned: Assignment
}

export function newShareMember(memberId: string): ShareMember {
  return {
    ...NEW_MEMBER,
    memberId,
    subscribedTopicNames: new Set(),
    assigned: NO_PARTITIONS,
  }
}
