// An error as a response carries it. It is a value, never thrown.

export interface ApiError {
  readonly errorCode: number
  /** Sent only in the response versions that have a field for it. */
  readonly errorMessage: string | null
}

export function apiError(errorCode: number, errorMessage: string | null): ApiError {
  return { errorCode, errorMessage }
}

/** Distinguishes an error from a successful result, which must have no `errorCode` field. */
export function isApiError(value: object): value is ApiError {
  return 'errorCode' in value
}
