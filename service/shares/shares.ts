// The pools of one node's REST service (docs/reference/rest.md, "Shares"), and the count of what they have refused.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { type Family, family } from '../../host/metrics/exposition.ts'
import { type Holder, Pool, ShareExceeded } from './pool.ts'
import { RequestRate } from './request-rate.ts'
import { Scheduler } from './scheduler.ts'

const MIB = 1024 * 1024

/**
 * Requests and logins keep their connections from being replaced. With their reserves they stay below the
 * limit of connections, so a new connection always finds room. Long polls stay below the requests, so that whoever has
 * used up its share of them can still send and acknowledge.
 */
const POOLS = {
  requests: { what: 'requests in progress', capacity: (connections) => 0.75 * connections },
  polls: { what: 'waiting requests', capacity: (connections) => 0.6 * connections },
  // They are no polls, or their callers could keep the workers from getting the jobs.
  job_waits: { what: 'waits for jobs', capacity: (connections) => 0.1 * connections },
  // Each of these asks its instance four times a second.
  instance_polls: { what: 'waiting requests', capacity: (connections) => Math.min(2000, 0.6 * connections) },
  password_checks: { what: 'password checks', capacity: (connections) => Math.min(256, connections / 8) },
  // These also get what the password checks leave of their eighth.
  delayed_logins: {
    what: 'logins that wait after failures',
    capacity: (connections) => Math.max(connections / 100, connections / 8 - 256),
  },
  provider_logins: { what: 'logins that wait for the identity provider', capacity: () => 64 },
  bodies: { what: 'memory for request bodies', capacity: () => 64 * MIB },
  unverified_bodies: { what: 'memory for signed request bodies', capacity: () => 32 * MIB },
  responses: { what: 'memory for unread responses', capacity: () => 64 * MIB },
  searches: { what: 'searches of messages', capacity: () => 16 },
  job_lookups: { what: 'look-ups of jobs by their ids', capacity: () => 1000 },
  dead_letter_changes: { what: 'resends and discards of dead letters', capacity: () => 32 },
  audit_searches: { what: 'searches of the audit trail', capacity: () => 8 },
  instance_queries: { what: "queries of instances' messages", capacity: () => 8 },
  instance_sessions: { what: 'sessions for HTTP access', capacity: () => 1000 },
  // Each instance has a pool of its own.
  instance_changes: { what: 'waiting changes of this instance', capacity: () => 200 },
} as const satisfies Record<string, { what: string; capacity: (maxConnections: number) => number }>

export type PoolName = keyof typeof POOLS

const [RATE, CHANGES] = ['rate', 'changes']
const HOUR_SECONDS = 3600
/** A change counts once more for each this many characters that its audit record names. */
const CHANGE_SIZE = 1024

type Environment = Pick<ServicePort, 'host' | 'config'>

/** The limit of each listener. A quarter of the process's descriptors stays for files and the Kafka listeners. */
export function maxConnectionsOf({ host, config }: Environment): number {
  const listenerCount = config.get('milena.service.listeners')?.length || 1
  const ofDescriptors = Math.floor((0.75 * (host.descriptors?.limit ?? Number.POSITIVE_INFINITY)) / listenerCount)
  return Math.min(config.get('milena.service.max.connections'), ofDescriptors)
}

export class Shares {
  readonly scheduler: Scheduler
  readonly #host: ServicePort['host']
  readonly #maxConnections: number
  readonly #pools = new Map<PoolName, Pool>()
  readonly #rates: (readonly ['user' | 'project', RequestRate])[] = []
  readonly #changes: RequestRate | null
  readonly #refusalCounts = new Map<string, number>([...Object.keys(POOLS), RATE, CHANGES].map((name) => [name, 0]))

  constructor(environment: Environment, maxConnections = maxConnectionsOf(environment)) {
    const { host, config } = environment
    this.#host = host
    this.#maxConnections = maxConnections
    this.scheduler = new Scheduler(host)
    const perHour = config.get('milena.service.max.changes.per.hour')
    this.#changes = perHour > 0 ? new RequestRate(perHour / HOUR_SECONDS, HOUR_SECONDS) : null
    for (const level of ['user', 'project'] as const) {
      const perSecond = config.get(`milena.service.max.request.rate.per.${level}`)
      if (perSecond > 0) this.#rates.push([level, new RequestRate(perSecond)])
    }
  }

  /** The node's pool of this name. */
  pool(name: PoolName): Pool {
    return this.#pools.getOrInsertComputed(name, () => this.newPool(name))
  }

  newPool(name: PoolName): Pool {
    const { what, capacity } = POOLS[name]
    const message = `The caller or its project has used up its share of this node's ${what}`
    return new Pool(Math.ceil(capacity(this.#maxConnections)), () => this.#refusal(name, message))
  }

  /** Throws ShareExceeded. A refused request does not count. */
  countRequest(holder: Holder): void {
    if (this.#rates.length === 0 || holder.isAdmin) return
    const nowMs = this.#host.clock.monotonic()
    for (const [level, rate] of this.#rates) {
      const waitMs = rate.waitMs(holder[level], nowMs)
      if (waitMs > 0) throw this.#refusal(RATE, `A ${level} may send ${rate.perSecond} requests per second`, waitMs)
    }
    for (const [level, rate] of this.#rates) rate.count(holder[level], nowMs)
  }

  /** Comes before a change's audit record, which is written also if the change fails. Throws ShareExceeded. */
  countChange({ project, isAdmin }: Holder, resources: readonly object[] = []): void {
    if (this.#changes === null || isAdmin) return
    const nowMs = this.#host.clock.monotonic()
    const waitMs = this.#changes.waitMs(project, nowMs)
    const perHour = Math.round(this.#changes.perSecond * HOUR_SECONDS)
    if (waitMs > 0) throw this.#refusal(CHANGES, `A project or a user may make ${perHour} changes per hour`, waitMs)
    this.#changes.count(project, nowMs, Math.ceil(JSON.stringify(resources).length / CHANGE_SIZE))
  }

  family(): Family {
    const help = 'REST calls that were refused because a share was used up, by pool.'
    return family('milena_service_refusals_total', 'counter', help, () =>
      [...this.#refusalCounts].map(([pool, value]) => ({ labels: { pool }, value })),
    )
  }

  #refusal(pool: string, message: string, retryAfterMs?: number): ShareExceeded {
    this.#refusalCounts.set(pool, this.#refusalCounts.get(pool)! + 1)
    return new ShareExceeded(pool, message, retryAfterMs)
  }
}
