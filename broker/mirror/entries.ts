// What the catalog holds about mirrors. It has no record of progress: a partition goes on from the end of its log.

import type { AclEntry } from '../../client/admin/acls.ts'
import type { GroupRef } from '../../client/admin/group-offsets.ts'
import type { AbortedAtPromotion, MirrorNames, MirrorSettings } from '../../protocol/mirrors.ts'
import { catalogKind } from '../coordinator/catalog/entries.ts'
import type { QuotaEntity } from '../metadata/keyed-records.ts'

/** The format of a definition and of the other entries of its mirror. */
export const MIRROR_FORMAT = 1

export interface Definition {
  readonly format: number
  readonly name: string
  readonly settings: MirrorSettings
  /** The JSON of the login, as `storeSecret` has stored it. */
  readonly secret: string
  /** The login without its secrets, for operators. */
  readonly login: string
  readonly sourceClusterId: string
  readonly createdAtMs: number
  readonly isPaused: boolean
  /** The promotion of all topics that an operator has requested. */
  readonly promotion: 'planned' | 'forced' | null
  /** The obstacles that the operator has accepted. They count for one request alone. */
  readonly accepted?: (MirrorNames & { readonly requestId: string }) | undefined
  /** The promotion of all topics has ended, so the mirror takes no further topics. */
  readonly isPromoted: boolean
  readonly isDeleting: boolean
}

/** The promotion of a single topic. It keeps the mirror from copying the topic again after a deletion. */
export interface TopicPromotion {
  /** The topics of one planned request are promoted together. */
  readonly requestId: string
  readonly isForced: boolean
  readonly aborted: readonly AbortedAtPromotion[]
}

/** What the leader of a partition has found, and its successors have to know. */
export interface PartitionNotes {
  /** Why the source's log may not be the one that was copied. It stands until the source shows a copied record. */
  readonly divergence?: string | undefined
  /** The latest range that the source deleted before it was copied, and the offsets in all such ranges. */
  readonly lost?: { readonly fromOffset: number; readonly toOffset: number; readonly totalCount: number }
  /** From this offset on, the source may have removed tombstones and markers before they were copied. */
  readonly purgedOffset?: number
}

export interface CopiedQuota {
  readonly entity: QuotaEntity
  readonly key: string
  /** The value that the mirror has set. During a change, the old one comes before it. */
  readonly values: readonly number[]
}

export const MIRRORS = catalogKind<Definition>('mirror')
export const PROMOTIONS = catalogKind<TopicPromotion>('mirror-promotion')
export const PARTITION_NOTES = catalogKind<PartitionNotes>('mirror-partition')
/** The ACLs that a mirror has created. They stay when it is deleted. */
export const COPIED_ACLS = catalogKind<AclEntry>('mirror-acl')
export const COPIED_QUOTAS = catalogKind<CopiedQuota>('mirror-quota')
export const COPIED_GROUPS = catalogKind<GroupRef>('mirror-group')

/** The keys of these kinds begin with a mirror's name and a slash. Their entries are removed with the mirror. */
export const OWNED_KINDS = [PROMOTIONS, PARTITION_NOTES, COPIED_ACLS, COPIED_QUOTAS, COPIED_GROUPS]

/** For quotas and groups. Release 0.4 has left those behind when it deleted a mirror, whose name may be used again. */
export const ownPrefix = ({ name, createdAtMs }: Definition): string => `${name}/${createdAtMs}/`

export const promotionKey = (mirror: string, topic: string): string => `${mirror}/${topic}`
export const notesKey = (mirror: string, topicId: string, index: number): string => `${mirror}/${topicId}/${index}`
