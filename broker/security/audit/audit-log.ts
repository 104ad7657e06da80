// The audit log of one node. It is loaded only with milena.audit.enable=true.
//
//   operation ───────────────┐
//   denial, failed login ─▶ repeats.ts ─▶ record.ts (hash chain) ─▶ spool.ts ─▶ shipper.ts ─▶ __milena_audit
//
// A full spool drops new records and counts them, and a `records-dropped` record follows when there is room again.

import { join } from 'node:path'
import type { Host } from '../../../host/host.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { describeAcl } from '../../../protocol/acl.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { CONSTANTS } from '../../config/constants.ts'
import type { Audit, AuditedOperation, AuditedResource, Denial, FailedLogin, Outcome, Requester } from './audit.ts'
import { formatRecord, type Link, toJson } from './record.ts'
import { Repeats } from './repeats.ts'
import { type AuditRoute, Shipper } from './shipper.ts'
import { SPOOL_FILE, Spool } from './spool.ts'

/** A longer list of resources continues in further records, and an operation that exceeds them is refused. */
const MAX_PART_LENGTH = 64 * 1024
const MAX_PARTS = 64
const MAX_ERRORS = 50
const MAX_KEY_LENGTH = 1000

export class AuditLog implements Audit {
  readonly isEnabled = true
  droppedTotal = 0
  readonly #host: Host
  readonly #nodeId: number
  readonly #maxSpoolSize = CONSTANTS.auditSpoolSize
  readonly #spool: Spool
  readonly #repeats: Repeats
  #shipper: Shipper | null = null
  #last: Link | null
  /** Since the last `records-dropped` record. */
  #droppedCount = 0

  /** The spool file is in whichever of the `directories` has one, or else in the first. */
  constructor(host: Host, config: BrokerConfig, directories: readonly string[]) {
    const paths = directories.map((directory) => join(directory, SPOOL_FILE))
    this.#host = host
    this.#nodeId = config.nodeId
    this.#spool = new Spool(host, paths.find((path) => host.disk.exists(path)) ?? paths[0]!)
    this.#last = this.#spool.lastLink
    // Half of the spool is kept for management operations, which denials must not crowd out.
    this.#repeats = new Repeats(host.timers, (fields) => this.#record(fields, this.#maxSpoolSize / 2))
    this.#record({ event: 'node-start' })
  }

  async operation<Result>(
    caller: Requester,
    { api, resources }: AuditedOperation,
    run: () => Result | Promise<Result>,
    outcomeOf: (result: Result) => Outcome,
  ): Promise<Result> {
    const who = { ...callerFields(caller), api }
    const [first, ...further] = inParts(resources)
    // Requests that fill the spool faster than it is shipped must not make an operation go unrecorded.
    while (this.#spool.pendingSize >= this.#maxSpoolSize && this.#shipper?.progress) await this.#shipper.progress
    const operation = this.#record({ event: 'operation', ...who, ...groupFields(caller), ...first })
    const maxSpoolSize = operation === null ? this.#maxSpoolSize : Number.POSITIVE_INFINITY
    for (const part of further) this.#record({ event: 'operation-continued', operation, ...part }, maxSpoolSize)
    await this.#spool.sync()
    let ending: Outcome = { outcome: 'unknown', errors: [] }
    try {
      // Padding must not push the resource that matters out of the record.
      if (further.at(-1)?.omitted !== undefined) {
        ending = { outcome: 'failure', errors: [] }
        throw new Error(`${api} names too many resources for the audit log, and is refused; split the request`)
      }
      const result = await run()
      ending = outcomeOf(result)
      return result
    } finally {
      const { outcome, status, errors } = ending
      const listed = { errorCount: errors.length, errors: errors.slice(0, MAX_ERRORS) }
      this.#record({ event: 'outcome', ...who, operation, outcome, status, ...listed }, maxSpoolSize)
    }
  }

  denied(caller: Requester, denial: Denial): void {
    const { api, operation, resourceType, resourceName, reason, acl } = denial
    const source = { event: 'denial', principal: caller.principal, clientHost: caller.clientHost }
    const key = `${caller.auditProjectId} ${api} ${operation} ${resourceType} ${resourceName.slice(0, MAX_KEY_LENGTH)}`
    this.#repeats.add(source, key, () => ({
      ...callerFields(caller),
      ...groupFields(caller),
      api,
      action: operation,
      resourceType,
      resourceName,
      reason,
      acl: acl && describeAcl(acl),
    }))
  }

  loginFailed({ user, clientHost, clientPort, listener, mechanism, reason }: FailedLogin): void {
    const key = `${listener} ${mechanism} ${user?.slice(0, MAX_KEY_LENGTH)}`
    this.#repeats.add({ event: 'login-failure', clientHost }, key, () => ({
      clientPort,
      listener,
      mechanism,
      user,
      reason,
    }))
  }

  /** Starts to write to the topic. Returns the shutdown hook, which has to run while the replicas still work. */
  ship(route: AuditRoute): () => Promise<void> {
    const shipper = new Shipper(route, this.#spool, () => this.#reportDropped(this.#maxSpoolSize))
    this.#shipper = shipper
    shipper.wake()
    return () => {
      this.#repeats.flush()
      this.#record({ event: 'node-stop' })
      return shipper.stop()
    }
  }

  /** Logs the end of the chain, so that the node's own log can show that no later record was removed. */
  async close(): Promise<void> {
    this.#repeats.flush()
    this.#reportDropped(Number.POSITIVE_INFINITY)
    await this.#spool.close()
    const { chain, sequence, hash } = this.#last ?? {}
    this.#host.logger.info('audit log closed', { chain, sequence, hash })
  }

  /** Returns the record's sequence number, or null if it was dropped. */
  #record(fields: object, maxSpoolSize = this.#maxSpoolSize): number | null {
    if (this.#spool.pendingSize < maxSpoolSize) return this.#append(fields)
    this.droppedTotal++
    if (this.#droppedCount++ === 0) this.#host.logger.error('the audit spool file is full; records are dropped')
    return null
  }

  #reportDropped(maxSpoolSize: number): void {
    if (this.#droppedCount === 0 || this.#spool.pendingSize >= maxSpoolSize) return
    this.#append({ event: 'records-dropped', count: this.#droppedCount })
    this.#droppedCount = 0
  }

  #append(fields: object): number {
    const last = this.#last
    const place = {
      node: this.#nodeId,
      chain: last?.chain ?? randomUuid(this.#host.random),
      sequence: last === null ? 0 : last.sequence + 1,
      time: new Date(this.#host.clock.now()).toISOString(),
      previous: last?.hash ?? null,
    }
    const { line, link } = formatRecord(place, fields)
    this.#last = link
    this.#spool.append(line)
    this.#shipper?.wake()
    return link.sequence
  }
}

function callerFields({
  principal,
  clientHost,
  clientPort,
  listener,
  clientId,
  isForwarded,
  auditProjectId,
}: Requester) {
  return { principal, clientHost, clientPort, listener, clientId, forwarded: isForwarded, project: auditProjectId }
}

const groupFields = ({ groups }: Requester) => (groups?.length ? { groups } : {})

function inParts(resources: readonly AuditedResource[]): { resources: AuditedResource[]; omitted?: number }[] {
  let part: ReturnType<typeof inParts>[number] = { resources: [] }
  const parts = [part]
  let length = 0
  for (const [index, resource] of resources.entries()) {
    if (length >= MAX_PART_LENGTH && parts.length === MAX_PARTS) {
      part.omitted = resources.length - index
      break
    }
    if (length >= MAX_PART_LENGTH) {
      part = { resources: [] }
      parts.push(part)
      length = 0
    }
    part.resources.push(resource)
    length += toJson(resource).length
  }
  return parts
}
