// The API as the registry's own listeners serve it. This module is loaded by their first request.

import type { HttpLogins, ServicePort } from '../../../broker/api/service-port.ts'
import type { HttpRequest, HttpResponse, HttpService } from '../../../host/http.ts'
import { subjectIn } from '../../../schemas/contexts.ts'
import type { StoredSchema } from '../../../schemas/topic-records.ts'
import { CallCounts } from '../../http/call-counts.ts'
import { ApiFailure } from '../../http/failure.ts'
import { countRefusal } from '../../http/refusals.ts'
import type { RegistryOf, RegistryOnDemand } from '../../registry/on-demand.ts'
import { Shares } from '../../shares/shares.ts'
import { browserCheck } from './browsers.ts'
import { RegistryLogins } from './logins.ts'
import { responseTypeOf } from './media-types.ts'
import { acceptsNewMembers, errorResponse, MEDIA_TYPE, ok } from './responses.ts'
import { schemaView } from './schema-routes.ts'
import { type ServiceLogins, ServiceUsers } from './service-users.ts'
import { createRegistryApi } from './table.ts'

const BY_ID = /^\/schemas\/ids\/(\d{1,10})$/
/** A larger response has to be charged to its client's share. */
const MAX_DIRECT_SIZE = 8 * 1024

const responses = {
  withSubject: new WeakMap<StoredSchema, HttpResponse>(),
  withGuid: new WeakMap<StoredSchema, HttpResponse>(),
  withoutGuid: new WeakMap<StoredSchema, HttpResponse>(),
}

export interface RegistryOptions {
  readonly services: ServicePort
  readonly registry: RegistryOnDemand
  /** No Kafka listener asks who a client is, and there is no authorizer. `ssl.client.auth` can change at run time. */
  readonly isOpen: () => boolean
  /** null if no listener for clients uses SASL. */
  readonly sasl: HttpLogins | null
  /** null on a node without the REST service. */
  readonly serviceLogins: ServiceLogins | null
}

export async function createOwnApi(
  options: RegistryOptions,
  maxConnections: number,
): Promise<Pick<HttpService, 'handle'>> {
  const { services, isOpen, sasl, serviceLogins } = options
  const registryOf = await options.registry.load()
  const shares = new Shares(services, maxConnections)
  const users = serviceLogins && new ServiceUsers(serviceLogins)
  const logins = new RegistryLogins({ services, shares, isOpen, sasl, users })
  const counts = new CallCounts()
  const api = createRegistryApi({ services, shares, registryOf, authentication: logins, counts, prefix: '' })
  const refusalOf = browserCheck(services, () => isOpen() || services.config.get('milena.registry.anonymous.enable'))
  return {
    handle(request) {
      const refusal = refusalOf(request)
      if (refusal !== null) {
        const failure = new ApiFailure(403, 40301, refusal)
        countRefusal(services, { request, caller: null, operation: 'a call from a browser' }, failure)
        return Promise.resolve(errorResponse(failure))
      }
      const direct = directResponse(request, logins, registryOf)
      return direct === null ? api.handle(request) : Promise.resolve(direct)
    },
  }
}

/** Most requests ask for a schema by its id. From memory that costs less than the dispatcher's admission. */
function directResponse(request: HttpRequest, logins: RegistryLogins, registryOf: RegistryOf): HttpResponse | null {
  const id = request.method === 'GET' ? BY_ID.exec(request.path)?.[1] : undefined
  const { query } = request
  if (id === undefined || query.has('format') || query.get('fetchMaxId')?.match(/^(?!false$)/i)) return null
  const caller = responseTypeOf(request) === MEDIA_TYPE ? logins.anonymous(request) : null
  const subject = subjectIn(query.get('subject') ?? '', '')
  if (caller === null) return null
  const registry = registryOf(caller)
  const stored = registry.knownSchema(Number(id), subject)
  if (stored === undefined || stored.schema.length > MAX_DIRECT_SIZE || stored.metadata || stored.ruleSet) return null
  const hasGuid = acceptsNewMembers(request)
  const use = hasGuid ? registry.versionIn(stored, subject) : undefined
  const encoded = use ? responses.withSubject : hasGuid ? responses.withGuid : responses.withoutGuid
  const response = encoded.get(use ?? stored) ?? ok(schemaView(stored, hasGuid, use))
  encoded.set(use ?? stored, response)
  return response
}
