// The details of one audit event, and the way from a denial to its cause.

import type { Fields } from '../../../service/api/milena/audit/schemas.ts'
import { formatCount, formatNumber, formatTime } from '../../core/format.ts'
import { queryString } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { currentSession } from '../../core/session.ts'
import { LinkButton } from '../../ui/button.tsx'
import { Badge, CodeBlock, Facts, type Tone } from '../../ui/display.tsx'
import { Notice } from '../../ui/states.tsx'
import { AclSentence } from '../security/acl.tsx'
import type { AuditEvent } from './search.ts'

export const OUTCOMES: Readonly<Record<AuditEvent['outcome'], readonly [string, Tone]>> = {
  success: ['Succeeded', 'success'],
  partial: ['Partly failed', 'warning'],
  failure: ['Failed', 'warning'],
  denied: ['Refused', 'danger'],
  unknown: ['Unknown', 'neutral'],
}

export const OutcomeBadge = ({ outcome, count, repetitions }: AuditEvent) => (
  <Badge dot tone={OUTCOMES[outcome][1]}>
    {OUTCOMES[outcome][0]}
    {(repetitions?.count ?? count) > 1 && ` ×${formatNumber(repetitions?.count ?? count)}`}
  </Badge>
)

/** The view that shows why a request was denied: by a role, by a queue's policy, or by ACLs. */
export function causeOf({ kind, operation, principal, user, client_host, reason, resources: [resource] }: AuditEvent) {
  if (kind !== 'denial' || resource === undefined) return null
  const { type, name, action } = resource
  if (operation.startsWith('REST ')) return { label: 'Roles', href: href('/users', { search: user }) }
  const [, projectId, queueId] = /^k-([0-9a-f]{32})-([0-9a-f-]+)$/.exec(String(name)) ?? []
  if (queueId !== undefined && reason?.endsWith('policy')) {
    const project = currentSession().projects.find(({ id }) => id === projectId)?.name
    return { label: 'Policies', href: queryString({ project }) + href(`/queues/${queueId}/settings`) }
  }
  const question = { principal, host: client_host, operation: action, resource_type: type, resource_name: name }
  return { label: 'Why?', href: href('/acls/why', question) }
}

const linesOf = (list: readonly Fields[]) => list.map((fields) => JSON.stringify(fields)).join('\n')

function Repeated({ event: { repetitions, count, user, operation, outcome, time } }: { event: AuditEvent }) {
  if (repetitions === undefined || repetitions.count === count) return null
  const filter = { user, operation, outcome, from: Date.parse(repetitions.since), to: Date.parse(time), fold: false }
  return (
    <Notice action={<LinkButton href={href('/audit', filter)}>Show each</LinkButton>}>
      This is the newest of {formatCount(repetitions.count, 'similar event')} since {formatTime(repetitions.since)}.
    </Notice>
  )
}

export function EventDetails({ event }: { event: AuditEvent }) {
  const { acl, reason, resources, resource_count, errors } = event
  const omittedCount = resource_count - resources.length
  return (
    <>
      <Repeated event={event} />
      {reason !== null && (
        <Notice tone="warning" title={acl ? 'Refused by this ACL' : 'Refused'}>
          {acl ? <AclSentence acl={acl} /> : reason}
        </Notice>
      )}
      {event.outcome === 'unknown' && event.kind === 'operation' && (
        <Notice>It is still running, it timed out, or its node stopped. It may have taken effect.</Notice>
      )}
      <Facts
        facts={[
          ['Time', event.time],
          event.kind === 'login-failure' ? ['Name given, unverified', event.user] : ['Principal', event.principal],
          ['Client address', event.client_host],
          ['Listener', event.listener],
          event.client_id !== null && ['Client id', event.client_id],
          event.project_id !== null && ['Project', event.project_name ?? event.project_id],
          event.status !== null && ['HTTP status', event.status],
          ['Recorded by', `Node ${event.node}${event.forwarded ? ', as the controller' : ''}`],
          ['Offset', event.offset],
        ]}
      />
      {resources.length > 0 && <CodeBlock label="the resources" text={linesOf(resources)} />}
      {omittedCount > 0 && (
        <p class="muted">milena audit list --json also shows {formatCount(omittedCount, 'further resource')}.</p>
      )}
      {errors.length > 0 && (
        <>
          <span class="strong">Errors</span>
          <CodeBlock label="the errors" text={linesOf(errors)} />
        </>
      )}
    </>
  )
}
