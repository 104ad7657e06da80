// An error as a response carries it. It is a value, never thrown.

import { ErrorCode } from './error-codes.ts'
export interface ApiError {
  readonly errorCode: number
  /** Sent only in the response versions that have a field for it. */
  readonly errorMessage: string | null
}

export function apiError(errorCode: number, errorMessage: string | null): ApiError {
  return { errorCode, errorMessage }
}

export const invalidRequest = (message: string): ApiError => apiError(ErrorCode.INVALID_REQUEST, message)

/** Distinguishes an error from a successful result, which must have no `errorCode` field. */
export function isApiError(value: object): value is ApiError {
  return 'errorCode' in value
}
