// How the command line, the REST API and the console read a list of problems. The list is sent flat, by name, and each
// finding names its cause.

import type { ProblemKind } from './messages/cluster/list-problems.ts'

/** The problems with which a broker that is not fenced still does not count as up. Each gives a clause about it. */
const BROKER_FAULTS = new Map<string, (part: string) => string>([
  ['broker_unhealthy', (part) => part],
  ['broker_silent', () => 'it does not respond to other brokers'],
  ['disk_unwritable', (part) => `it cannot write to ${part || 'its logs'}`],
  ['log_dir_offline', (part) => `${part} is offline`],
  ['lone_node_refuses_clients', () => 'it has started alone, and refuses clients'],
  ['metadata_lost', () => 'it does not accept the stored metadata'],
  ['too_many_files', () => 'it has too many open files'],
])

interface Kind {
  readonly name: string
  readonly findings: readonly { readonly cause?: string }[]
}

/** Each part has only the findings that belong there, so a name can occur in several entries. */
export interface Entry<One> {
  readonly cause: One
  readonly consequences: readonly One[]
}

export function entriesOf<One extends Kind>(kinds: readonly One[]): Entry<One>[] {
  const causedBy = (name: string) =>
    kinds
      .map((kind) => ({ ...kind, findings: kind.findings.filter(({ cause = '' }) => cause === name) }))
      .filter(({ findings }) => findings.length > 0)
  return causedBy('').map((cause) => ({ cause, consequences: causedBy(cause.name) }))
}

export const findingsOn = ({ findings }: ProblemKind, brokerId: number): ProblemKind['findings'] =>
  findings.filter(({ subjectType, subjectId }) => subjectType === 'node' && subjectId === String(brokerId))

/** Why a broker is unhealthy; empty if it is not. */
export function faultsOfBroker(kinds: readonly ProblemKind[], brokerId: number): string[] {
  return kinds.flatMap((kind) =>
    findingsOn(kind, brokerId).flatMap(({ part }) => BROKER_FAULTS.get(kind.name)?.(part) ?? []),
  )
}

/** Such as `broker 1` or `brokers 1, 2`. */
export const brokersText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? 'broker' : 'brokers'} ${ids.join(', ')}`
