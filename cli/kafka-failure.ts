// The exit code and the hint for an error of the Kafka client.

import { ClientError } from '../client/errors.ts'
import { CommandFailure, ExitCode } from './failure.ts'

const DOCTOR = 'Run milena doctor with the same connection options to find the cause.'
const NOT_FOUND = /^UNKNOWN_TOPIC_|_NOT_FOUND$/

/** Throws any other error on. */
export function kafkaFailure(error: unknown): CommandFailure {
  if (!(error instanceof ClientError)) throw error
  const { message, kind, errorName } = error
  if (kind === 'invalid') return new CommandFailure(message, ExitCode.USAGE)
  if (kind === 'authentication') return new CommandFailure(message, ExitCode.DENIED, DOCTOR)
  if (kind === 'tls' || error.isConnectionLoss) return new CommandFailure(message, ExitCode.UNREACHABLE, DOCTOR)
  if (errorName.endsWith('_AUTHORIZATION_FAILED')) return new CommandFailure(message, ExitCode.DENIED)
  return new CommandFailure(message, NOT_FOUND.test(errorName) ? ExitCode.NOT_FOUND : ExitCode.FAILED)
}
