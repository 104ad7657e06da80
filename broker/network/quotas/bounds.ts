// Which quota of a kind holds for a client, by user and client id: the most specific one that is set, and with whom it
// is shared. Source: DefaultQuotaCallback.
//
//   1  user and client          4  any user, client          7  client
//   2  user, any client         5  any user, any client      8  any client
//   3  user, all its clients    6  any user, all its clients
//
// 3 and 6 bound what all clients of one user do together, 7 and 8 what all users of one client id do, the others one
// user's client.

import { textKey } from '../../../host/memory/text-key.ts'
import { canonicalAddress } from '../../../host/network.ts'
import { ENTITY } from '../../../protocol/quota-names.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { entityKey, type QuotaEntity, quotasOf } from '../../metadata/keyed-records.ts'

/** The size of the cache of resolved quotas per client. */
const MAX_REMEMBERED = 10_000
/** A longer key is replaced by its digest, so that the limits on the number of keys bound their bytes too. */
const MAX_KEY_LENGTH = 160

export interface Bound {
  readonly limit: number
  /** Clients with the same key share the limit. */
  readonly key: string
}

type Name = string | null | undefined

export class Bounds {
  readonly #limits: ReadonlyMap<string, number>
  readonly #remembered = new Map<string, Bound | null>()

  private constructor(limits: ReadonlyMap<string, number>) {
    this.#limits = limits
  }

  /** The limits for one kind of quota; null if none is set. */
  static of(image: MetadataImage, quota: string): Bounds | null {
    const limits = new Map<string, number>()
    for (const { entity, values } of quotasOf(image)) {
      const limit = values.get(quota)
      if (limit !== undefined) limits.set(entityKey(entity.map(asSocketsShowIt)), limit)
    }
    return limits.size === 0 ? null : new Bounds(limits)
  }

  /** Null if no quota applies to the client. */
  find(user: string, clientId: string): Bound | null {
    const key = textKey(`${user}\u0000${clientId}`, MAX_KEY_LENGTH)
    let bound = this.#remembered.get(key)
    if (bound === undefined) {
      if (this.#remembered.size >= MAX_REMEMBERED) this.#remembered.clear()
      bound = this.#look(user, clientId)
      this.#remembered.set(key, bound)
    }
    return bound
  }

  /** The quota of an IP address. */
  findAddress(ip: string): Bound | null {
    const limit =
      this.#limits.get(entityKey([{ entityType: ENTITY.ip, entityName: ip }])) ??
      this.#limits.get(entityKey([{ entityType: ENTITY.ip, entityName: null }]))
    return limit === undefined ? null : { limit, key: ip }
  }

  #look(user: string, clientId: string): Bound | null {
    for (const ofUser of [user, null, undefined]) {
      // Clients without a client id do not count as one client with the id ''.
      for (const ofClient of clientId === '' ? [undefined] : [clientId, null, undefined]) {
        const limit = this.#limits.get(entityKey(entityOf(ofUser, ofClient)))
        if (limit === undefined) continue
        return {
          limit,
          key: textKey(
            JSON.stringify([ofUser === undefined ? null : user, ofClient === undefined ? null : clientId]),
            MAX_KEY_LENGTH,
          ),
        }
      }
    }
    return null
  }
}

function asSocketsShowIt(entry: QuotaEntity[number]): QuotaEntity[number] {
  const { entityType, entityName } = entry
  if (entityType !== ENTITY.ip || entityName === null) return entry
  return { entityType, entityName: canonicalAddress(entityName) }
}

function entityOf(user: Name, clientId: Name): QuotaEntity {
  const entity: { entityType: string; entityName: string | null }[] = []
  if (user !== undefined) entity.push({ entityType: ENTITY.user, entityName: user })
  if (clientId !== undefined) entity.push({ entityType: ENTITY.clientId, entityName: clientId })
  return entity
}
