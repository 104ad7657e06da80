// What `milena doctor` reports.

import { ExitCode } from '../failure.ts'

/** The causes, as `--json` names them, and the exit code when one is the first problem. */
export const CAUSES = {
  'unknown-host': ExitCode.UNREACHABLE,
  'nothing-listening': ExitCode.UNREACHABLE,
  'no-route': ExitCode.UNREACHABLE,
  'no-response': ExitCode.UNREACHABLE,
  'http-port': ExitCode.UNREACHABLE,
  'wrong-protocol': ExitCode.UNREACHABLE,
  'controller-listener': ExitCode.UNREACHABLE,
  'advertised-address': ExitCode.UNREACHABLE,
  'tls-required': ExitCode.UNREACHABLE,
  'tls-not-used': ExitCode.UNREACHABLE,
  'tls-handshake': ExitCode.UNREACHABLE,
  'certificate-untrusted': ExitCode.UNREACHABLE,
  'certificate-expired': ExitCode.UNREACHABLE,
  'certificate-name': ExitCode.UNREACHABLE,
  'client-certificate-missing': ExitCode.DENIED,
  'client-certificate-refused': ExitCode.DENIED,
  'sasl-required': ExitCode.DENIED,
  'sasl-not-used': ExitCode.DENIED,
  'wrong-mechanism': ExitCode.DENIED,
  'wrong-credentials': ExitCode.DENIED,
  'missing-acl': ExitCode.DENIED,
  'missing-topic': ExitCode.NOT_FOUND,
  'offline-partitions': ExitCode.FAILED,
  unexplained: ExitCode.FAILED,
} as const

export interface Diagnosis {
  readonly cause: keyof typeof CAUSES
  readonly message: string
  readonly cure: string
}

/** `subject` is what was examined, such as `broker 2`. A warning does not change the exit code. */
export type Finding = { readonly subject: string } & (
  | { readonly status: 'ok'; readonly message: string }
  | ({ readonly status: 'problem' | 'warning' } & Diagnosis)
)
