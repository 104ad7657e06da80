// Selects audit events, in the same way for the console and the command line.

import type { AuditEvent, AuditOutcome } from './events.ts'

export interface AuditFilter {
  /** Both ends are included. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
  /** A whole name, or a principal. */
  readonly user?: string | undefined
  /** A part of the operation's name, in any letter case. */
  readonly operation?: string | undefined
  /** A part of any value of any resource, in any letter case. */
  readonly resource?: string | undefined
  readonly outcome?: AuditOutcome | undefined
  /** A project's id. */
  readonly project?: string | undefined
}

const contains = (value: unknown, part: string) =>
  value !== null && String(value).toLowerCase().includes(part.toLowerCase())

export function matchesFilter(event: AuditEvent, filter: AuditFilter): boolean {
  const { fromMs = 0, toMs = Number.POSITIVE_INFINITY, user, operation, resource, outcome, project } = filter
  const timeMs = Date.parse(event.time)
  return (
    timeMs >= fromMs &&
    timeMs <= toMs &&
    (user === undefined || user === event.user || user === event.principal) &&
    (outcome === undefined || outcome === event.outcome) &&
    (project === undefined || project === event.project) &&
    (operation === undefined || contains(event.operation, operation)) &&
    (resource === undefined || event.resources.some((one) => Object.values(one).some((v) => contains(v, resource))))
  )
}
