// DescribeClientQuotas (48), v0–1. KIP-546, KIP-612. Every component of the filter must match an entry of an entity;
// strictly, an entity must have no others. Source: ClientQuotasImage.

import { type ApiError, apiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { RequestOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ENTITIES, ENTITY } from '../../../../protocol/quota-names.ts'
import { type QuotaEntity, quotasOf } from '../../../metadata/keyed-records.ts'
import { sortedEntity, sortedValues } from '../../../network/quotas/order.ts'
import { handler } from '../handler.ts'

type Component = RequestOf<'DescribeClientQuotas'>['components'][number]

const MATCH = { exact: 0, default: 1, any: 2 } as const

export const describeClientQuotas = handler('DescribeClientQuotas', (services, { components, strict }) => {
  const wrong = filterProblem(components)
  if (wrong !== null) return { ...wrong, entries: null }
  // A strict filter without components matches no entity.
  const isAsked = (entity: QuotaEntity) =>
    (!strict || entity.length === components.length) && components.every((component) => isMatch(component, entity))
  const entries = quotasOf(services.metadata.image)
    .filter(({ entity }) => isAsked(entity))
    .map(({ entity, values }) => ({ entity: sortedEntity(entity), values: sortedValues(values) }))
  return { errorCode: ErrorCode.NONE, errorMessage: '', entries }
})

function isMatch({ entityType, matchType, match }: Component, entity: QuotaEntity): boolean {
  const entry = entity.find((one) => one.entityType === entityType)
  return entry !== undefined && (matchType === MATCH.any || entry.entityName === match)
}

function filterProblem(components: readonly Component[]): ApiError | null {
  const seen = new Set<string>()
  for (const component of components) {
    const { entityType } = component
    if (entityType === '') return invalidRequest('Invalid empty entity type.')
    if (seen.has(entityType))
      return invalidRequest(`Entity type ${entityType} cannot appear more than once in the filter.`)
    seen.add(entityType)
    if (!ENTITIES.includes(entityType)) {
      return apiError(ErrorCode.UNSUPPORTED_VERSION, `Unsupported entity type ${entityType}`)
    }
    const wrong = matchProblem(component)
    if (wrong !== null) return invalidRequest(wrong)
    if (seen.has(ENTITY.ip) && seen.size > 1) {
      return invalidRequest('An IP filter component is not to be used with a user or client-id component.')
    }
  }
  return null
}

function matchProblem({ matchType, match }: Component): string | null {
  if (matchType === MATCH.exact) {
    return match === null ? 'Request specified MATCH_TYPE_EXACT, but set match string to null.' : null
  }
  if (matchType !== MATCH.default && matchType !== MATCH.any) return `Unknown match type ${matchType}`
  const name = matchType === MATCH.default ? 'MATCH_TYPE_DEFAULT' : 'MATCH_TYPE_SPECIFIED'
  return match === null ? null : `Request specified ${name}, but also specified a match string.`
}
