// Turns audit records into events for people to read. An operation has several records, which become one event:
//
//   operation ─▶ operation-continued … ─▶ outcome        linked by the node's chain and the first sequence number

import { tryJson } from '../../protocol/json.ts'

export const OUTCOMES = ['success', 'partial', 'failure', 'unknown', 'denied'] as const
export type AuditOutcome = (typeof OUTCOMES)[number]

export type AuditFields = Readonly<Record<string, string | number | boolean | null>>

export interface AuditEvent {
  /** That of the event's first record in the audit topic. */
  readonly offset: bigint
  readonly time: string
  readonly node: number
  /** `operation`, `denial`, `login-failure`, `node-start` and so on; `unreadable` for a damaged record. */
  readonly kind: string
  /** The API or the REST operation; otherwise the kind. */
  readonly operation: string
  outcome: AuditOutcome
  readonly principal: string | null
  /** The principal without `User:` or `RestUser:`. For a failed login, the unverified name that the client gave. */
  readonly user: string | null
  /** The `Group:` principals of the user's token. */
  readonly groups: readonly string[]
  readonly project: string | null
  readonly clientHost: string | null
  readonly listener: string | null
  readonly clientId: string | null
  /** The controller's record of a request that another broker has recorded too. */
  readonly isForwarded: boolean
  readonly resources: AuditFields[]
  errors: readonly AuditFields[]
  /** The HTTP status of a REST call. */
  status: number | null
  /** Why a request or a login was refused. */
  readonly reason: string | null
  /** The ACL that denied a request. */
  readonly acl: AuditFields | null
  /** Above 1 for the repetitions of a denial or a failed login. */
  readonly count: number
}

/** The members of a record that events use. Only brokers write the topic, so they are not validated one by one. */
interface AuditRecord {
  readonly node: number
  readonly chain: string
  readonly sequence: number
  readonly time: string
  readonly event: string
  readonly api?: string
  readonly groups?: readonly string[]
  readonly principal?: string
  readonly user?: string | null
  readonly project?: string
  readonly clientHost?: string
  readonly listener?: string
  readonly clientId?: string | null
  readonly forwarded?: boolean
  readonly resources?: AuditFields[]
  readonly operation?: number | null
  readonly outcome?: AuditOutcome
  readonly status?: number
  readonly errors?: AuditFields[]
  readonly action?: string
  readonly resourceType?: string
  readonly resourceName?: string
  readonly mechanism?: string | null
  readonly reason?: string | null
  readonly acl?: AuditFields | null
  readonly count?: number
}

const OUTCOME_OF_KIND: Readonly<Record<string, AuditOutcome>> = {
  denial: 'denied',
  'login-failure': 'denied',
  'node-start': 'success',
  'node-stop': 'success',
  'records-dropped': 'failure',
}

export class EventAssembler {
  /** The operations whose outcome has not been read, by chain and sequence number. */
  readonly #open = new Map<string, AuditEvent>()
  readonly #lastSequences = new Map<string, number>()

  isOpen(event: AuditEvent): boolean {
    return event.kind === 'operation' && [...this.#open.values()].includes(event)
  }

  /** Takes records in the order of the topic. Returns the event that this one begins; later records complete it. */
  add(offset: bigint, timestamp: number, line: string): AuditEvent | null {
    const record = parse(line) ?? unreadable(offset, timestamp)
    const { chain, sequence, event: kind } = record
    // A broker writes a record again if it does not know whether the first write succeeded.
    if (sequence <= (this.#lastSequences.get(chain) ?? -1)) return null
    this.#lastSequences.set(chain, sequence)
    if (kind === 'outcome' || kind === 'operation-continued') {
      this.#continue(`${chain}/${record.operation}`, record)
      return null
    }
    if (kind === 'node-start') this.#abandon(chain)
    const event = eventOf(offset, record)
    if (kind === 'operation') this.#open.set(`${chain}/${sequence}`, event)
    return event
  }

  #continue(key: string, record: AuditRecord): void {
    const event = this.#open.get(key)
    if (event === undefined) return
    for (const resource of record.resources ?? []) event.resources.push(resource)
    if (record.event !== 'outcome') return
    event.outcome = record.outcome ?? 'unknown'
    event.status = record.status ?? null
    event.errors = record.errors ?? []
    this.#open.delete(key)
  }

  /** A node that has restarted never writes the outcomes of its earlier operations. */
  #abandon(chain: string): void {
    for (const key of this.#open.keys()) if (key.startsWith(`${chain}/`)) this.#open.delete(key)
  }
}

function parse(line: string): AuditRecord | null {
  const record = tryJson(line)
  return typeof record?.event === 'string' && !Number.isNaN(Date.parse(record.time)) ? record : null
}

function unreadable(offset: bigint, timestamp: number): AuditRecord {
  return { node: -1, chain: '', sequence: Number(offset), time: new Date(timestamp).toISOString(), event: 'unreadable' }
}

function eventOf(offset: bigint, record: AuditRecord): AuditEvent {
  const { time, node, event: kind, principal = null } = record
  return {
    offset,
    time,
    node,
    kind,
    operation: record.api ?? kind,
    outcome: OUTCOME_OF_KIND[kind] ?? 'unknown',
    principal,
    user: principal?.replace(/^(Rest)?User:/, '') ?? record.user ?? null,
    groups: record.groups ?? [],
    project: record.project ?? null,
    clientHost: record.clientHost ?? null,
    listener: record.listener ?? null,
    clientId: record.clientId ?? null,
    isForwarded: record.forwarded === true,
    resources: resourcesOf(record),
    errors: [],
    status: null,
    reason: record.reason ?? null,
    acl: record.acl ?? null,
    count: record.count ?? 1,
  }
}

function resourcesOf(record: AuditRecord): AuditFields[] {
  const { resources, resourceType, resourceName = '', action = '', mechanism } = record
  if (resourceType !== undefined) return [{ type: resourceType, name: resourceName, action }]
  return resources ?? (mechanism == null ? [] : [{ mechanism }])
}

/** The members that say what a resource is, in the order of a phrase such as `deny User:ada read topic orders`. */
const PHRASE = ['permission', 'principal', 'action', 'operation', 'type', 'resourceType', 'name', 'resourceName']

/** A resource or an ACL on one line. */
export function textOf(fields: AuditFields): string {
  const others = Object.keys(fields).filter((member) => !PHRASE.includes(member) && fields[member] !== null)
  const phrase = PHRASE.flatMap((member) => fields[member] ?? []).join(' ')
  return [phrase, ...others.map((member) => `${member} ${fields[member]}`)].filter(Boolean).join(', ')
}

/** The first resource, and the number of others. */
export function summaryOf({ resources }: AuditEvent): string {
  const text = textOf(resources[0] ?? {})
  return resources.length > 1 ? `${text} (+${resources.length - 1})` : text
}
