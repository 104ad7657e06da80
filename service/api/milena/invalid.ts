// The 400 for a request that its schema accepts and its handler does not.

import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'

export const invalid = (message: string): ApiFailure => new ApiFailure(400, DMS_ERROR.invalidField, message)
