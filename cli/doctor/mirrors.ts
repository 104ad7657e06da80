// Examines the cluster's mirrors.

import { describeConfigs } from '../../client/admin/configs.ts'
import { problemsOf } from '../../client/admin/mirror-summary.ts'
import { callMirrors } from '../../client/admin/mirrors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Finding } from './finding.ts'
import { ok, type problem, warning } from './review/verdicts.ts'

/** Only a broker that has this property serves the calls. */
const MARK = 'milena.mirror.credential.sources'
const MAX_FINDINGS = 5

export async function examineMirrors(client: KafkaClient, brokerId: number, fault: typeof problem): Promise<Finding[]> {
  const configs = await describeConfigs(client, { type: 'broker', name: String(brokerId) }, { keys: [MARK] })
  if (!configs.some(({ name, value }) => name === MARK && value !== null)) return []
  return (await callMirrors(client, 'list')).flatMap((status) => {
    const { name, state, lag } = status
    const subject = `mirror ${name}`
    const cure = `Run milena mirrors describe ${name} for the details.`
    const findings = problemsOf(status)
      .filter(({ level }) => level !== 'note')
      .slice(0, MAX_FINDINGS)
      .map((one) =>
        (one.level === 'error' ? fault : warning)(subject, 'mirror', `${one.subject}: ${one.message}`, cure),
      )
    if (status.isPaused) findings.push(warning(subject, 'mirror', 'it is paused', `Run milena mirrors resume ${name}`))
    return findings.length > 0 ? findings : ok(subject, `it is ${state}, and its lag is ${lag ?? 'unknown'}`)
  })
}
