// The exit codes of the client commands, and the error that ends a command with one of them.

/** Scripts depend on these numbers; docs/reference/cli.md lists them. */
export const ExitCode = {
  OK: 0,
  /** The operation was refused or failed, in whole or in part. */
  FAILED: 1,
  /** A mistake in the command line or in the settings. */
  USAGE: 2,
  /** No connection, or no response in time. */
  UNREACHABLE: 3,
  /** The login failed, or the user lacks a permission. */
  DENIED: 4,
  NOT_FOUND: 5,
  INTERRUPTED: 130,
} as const
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode]

/** Printed as `milena: MESSAGE` on the standard error, with the hint on a line of its own. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure'
  readonly exitCode: ExitCode
  readonly hint: string | undefined

  constructor(message: string, exitCode: ExitCode = ExitCode.FAILED, hint?: string) {
    super(message)
    this.exitCode = exitCode
    this.hint = hint
  }
}
