// Share groups are served as long as the cluster's share.version says so: at level 0 they are not.

import { apiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Services } from '../../services.ts'

/** For responses that have an error message field. */
export const NO_SHARE_GROUPS = apiError(ErrorCode.UNSUPPORTED_VERSION, 'Share groups are disabled: share.version is 0.')

export function hasShareGroups({ metadata }: Services): boolean {
  return (metadata.image.features.get('share.version') ?? 0) > 0
}
