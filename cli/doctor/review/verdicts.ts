// The findings of a review. A check that is made on each broker gives one finding for all brokers that agree.

import { ClientError } from '../../../client/errors.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Diagnosis, Finding } from '../finding.ts'

export const ok = (subject: string, message: string): Finding => ({ subject, status: 'ok', message })

const withStatus =
  (status: 'problem' | 'warning' | 'note') =>
  (subject: string, cause: Diagnosis['cause'], message: string, remedy: string): Finding => ({
    subject,
    status,
    cause,
    message,
    remedy,
  })

export const problem = withStatus('problem')
export const warning = withStatus('warning')
/** Advice on something that loses no record and lets nobody in. */
export const note = withStatus('note')

export function unknown(subject: string, message: string, remedy: string): Finding {
  return { subject, status: 'unknown', cause: 'not-checked', message, remedy }
}

export const AS_ADMINISTRATOR =
  'Run the review as a super user, or with Describe and DescribeConfigs on the cluster and on all topics.'

export function unanswered(subject: string, { errorCode, message }: ClientError): Finding {
  const isDenied = errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  return unknown(subject, message, isDenied ? AS_ADMINISTRATOR : 'Try again, with a longer --timeout if need be.')
}

/** A request that fails makes its subject unknown, and the review goes on. */
export async function attempt(subject: string, check: () => Promise<Finding[]>): Promise<Finding[]> {
  try {
    return await check()
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return [unanswered(subject, error)]
  }
}

const MAX_NAMED = 5

/** `a, b, c`, or the first few and a count. */
export function someOf(names: readonly (string | number)[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return names.slice(0, MAX_NAMED).join(', ') + more
}

export async function onEach<Broker extends { readonly id: number }>(
  brokers: readonly Broker[],
  check: (broker: Broker) => Finding[] | Promise<Finding[]>,
): Promise<Finding[]> {
  const all = brokers.map(async (broker) => (await check(broker)).map((finding) => ({ id: broker.id, finding })))
  const alike = Map.groupBy((await Promise.all(all)).flat(), ({ finding }) => JSON.stringify(finding))
  return Array.from(alike.values(), (group) => {
    const { finding } = group[0]!
    const ids = [...new Set(group.map(({ id }) => id))]
    return { ...finding, message: `${finding.message} (${ids.length === 1 ? 'broker' : 'brokers'} ${someOf(ids)})` }
  })
}
