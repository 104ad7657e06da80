// Tells a service that has failed from one that only some nodes cannot reach. Each node reports when it has last used
// each service. If one has done so since another began to fail, the fault is on the side of the node that fails.

import { type Condition, nodeSubject, type Problem, problemOf } from './condition.ts'
import { itsNetwork, itsService, SERVICES, voterService } from './resources.ts'
import type { ProblemSources } from './sources.ts'

/** After a failover the nodes find the new controller at slightly different times. */
const MIN_AGE_MS = 5000

/** The last request to a service that has succeeded. */
export interface Contact {
  readonly service: string
  readonly atMs: number
}

export const OUT_OF_REACH = {
  out_of_reach: {
    severity: 'warning',
    section: 'The network is broken',
    title: 'Brokers cannot reach a service that other brokers can',
    meaning: 'The service works, so the fault is on these brokers or on their way to it.',
    remedy: 'Check the firewall, the routes, DNS and the credentials on their machines. Leave the service as it is.',
    breaks: [itsService, itsNetwork],
  },
} satisfies Record<string, Condition>

export function contactsOf({ control, tiering }: ProblemSources): Contact[] {
  const { etcd, lifecycle } = control
  const members = (etcd?.statusPoll.members ?? []).flatMap(({ address, voterId }) => {
    const atMs = etcd?.statusPoll.servedAtMs.get(address)
    return voterId === undefined || atMs === undefined ? [] : { service: voterService(voterId), atMs }
  })
  // A member also serves reads while etcd refuses writes.
  const usesEtcd = etcd?.problem() === null
  return [
    ...members,
    { service: SERVICES.voters, atMs: Math.max(0, ...members.map(({ atMs }) => (usesEtcd ? atMs : 0))) },
    { service: SERVICES.controller, atMs: lifecycle.heartbeatAtMs },
    { service: SERVICES.bucket, atMs: tiering?.reachability.respondedAtMs ?? 0 },
  ]
}

/**
 * Replaces each observation that another node disproves with a problem of its observers. One whose subject is its
 * observer is still true, and stays. `contacts` is by broker id.
 */
export function* crossChecked(
  problems: Iterable<Problem>,
  table: ReadonlyMap<string, Condition>,
  contacts: ReadonlyMap<number, readonly Contact[]>,
  nowMs: number,
): Generator<Problem> {
  const all = [...problems]
  const serviceOf = (problem: Problem) => table.get(problem.name)?.service?.(problem)
  const byService = Map.groupBy(all, serviceOf)
  for (const problem of all) {
    const { subject, observers, sinceMs, severity, detail, condition } = problem
    const service = serviceOf(problem)
    const hasReachedSince = (id: number, theirs: readonly Contact[]) =>
      theirs.some((one) => one.service === service && one.atMs > sinceMs) &&
      !byService.get(service)!.some((one) => one.observers.includes(id))
    const isDisproved =
      service !== undefined && nowMs - sinceMs >= MIN_AGE_MS && [...contacts].some((entry) => hasReachedSince(...entry))
    if (!isDisproved || subject.type === 'node') yield problem
    for (const id of isDisproved ? observers : []) {
      const finding = { name: 'out_of_reach', subject: nodeSubject(id), part: service!, detail }
      const texts = { ...OUT_OF_REACH.out_of_reach, severity, hasPlainDetail: condition.hasPlainDetail ?? false }
      yield { ...problemOf(texts, finding, sinceMs), observers: [id] }
    }
  }
}
