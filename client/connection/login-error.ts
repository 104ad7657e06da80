// The error for a login that cannot work as it is defined.

/** The message holds no secret. */
export class LoginError extends Error {
  override readonly name = 'LoginError'
}
