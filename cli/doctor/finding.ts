// What `milena doctor` reports.

import { ExitCode } from '../failure.ts'

/** The causes, as `--json` names them, and the exit code when one is the first problem. */
export const CAUSES = {
  'unknown-host': ExitCode.UNREACHABLE,
  'nothing-listening': ExitCode.UNREACHABLE,
  'no-route': ExitCode.UNREACHABLE,
  'no-response': ExitCode.UNREACHABLE,
  'packets-lost': ExitCode.UNREACHABLE,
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
  'waiting-partitions': ExitCode.FAILED,
  'damaged-log': ExitCode.FAILED,
  'set-aside-records': ExitCode.FAILED,
  'unconfirmed-clock': ExitCode.FAILED,
  mirror: ExitCode.FAILED,
  'unsupported-schemas': ExitCode.FAILED,
  'cluster-problem': ExitCode.FAILED,
  unexplained: ExitCode.FAILED,
  // Those of --bucket.
  'bucket-keys': ExitCode.DENIED,
  'bucket-rights': ExitCode.DENIED,
  'clock-skew': ExitCode.DENIED,
  'missing-bucket': ExitCode.NOT_FOUND,
  'bucket-region': ExitCode.FAILED,
  'bucket-inconsistent': ExitCode.FAILED,
  // Those of --production.
  'few-brokers': ExitCode.FAILED,
  'broker-down': ExitCode.FAILED,
  'single-controller': ExitCode.FAILED,
  'few-zones': ExitCode.FAILED,
  'low-replication': ExitCode.FAILED,
  'min-isr': ExitCode.FAILED,
  'unclean-election': ExitCode.FAILED,
  'ignored-plug-in': ExitCode.FAILED,
  'no-fsync': ExitCode.FAILED,
  'under-replicated': ExitCode.FAILED,
  'no-rebuilding': ExitCode.FAILED,
  'open-listener': ExitCode.FAILED,
  'no-acls': ExitCode.FAILED,
  'no-master-key': ExitCode.FAILED,
  'no-audit': ExitCode.FAILED,
  'certificate-expiring': ExitCode.FAILED,
  'disk-space': ExitCode.FAILED,
  'disk-offline': ExitCode.FAILED,
  'exposed-metrics': ExitCode.FAILED,
  'no-metrics': ExitCode.FAILED,
  'tiering-failing': ExitCode.FAILED,
  'no-backup': ExitCode.FAILED,
  'backup-damaged': ExitCode.FAILED,
  'backup-old': ExitCode.FAILED,
  'backup-differs': ExitCode.FAILED,
  'backup-large': ExitCode.FAILED,
  'not-saved': ExitCode.FAILED,
  'unconfirmed-restore': ExitCode.FAILED,
  rehearsal: ExitCode.FAILED,
  'not-checked': ExitCode.FAILED,
} as const

export interface Diagnosis {
  readonly cause: keyof typeof CAUSES
  /** Its name in the cluster's list of problems, if it comes from there. */
  readonly problem?: string
  /** The name of the problem in that list from which it follows, if any. */
  readonly follows?: string
  readonly message: string
  readonly remedy: string
}

/**
 * `subject` is what was examined, such as `broker 2`. A warning or a note does not change the exit code. `unknown` is
 * a check that could not be made.
 */
export type Finding = { readonly subject: string } & (
  | { readonly status: 'ok'; readonly message: string }
  | ({ readonly status: 'problem' | 'warning' | 'note' | 'unknown' } & Diagnosis)
)
