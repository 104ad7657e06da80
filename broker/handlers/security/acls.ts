// DescribeAcls (29), CreateAcls (30), DeleteAcls (31), v1–3. KIP-140, KIP-290 (prefixes). Without an authorizer there
// is nothing to describe or change, and all three say so. ACLs that a directory has are kept, and go into its
// snapshots.

import { apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { controlHandler } from '../handler.ts'

const DISABLED = apiError(ErrorCode.SECURITY_DISABLED, 'No Authorizer is configured.')

export const describeAcls = controlHandler('DescribeAcls', () => ({ ...DISABLED, resources: [] }))

export const createAcls = controlHandler('CreateAcls', (_services, { creations }) => ({
  results: creations.map(() => DISABLED),
}))

export const deleteAcls = controlHandler('DeleteAcls', (_services, { filters }) => ({
  filterResults: filters.map(() => ({ ...DISABLED, matchingAcls: [] })),
}))
