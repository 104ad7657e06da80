// Kafka's authentication metrics, for each listener with SASL or TLS.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { LoginCounts } from '../security/logins.ts'
import type { MetricSources } from './sources.ts'

const COUNTERS: readonly (readonly [name: string, count: keyof LoginCounts, help: string])[] = [
  ['successful_authentication_total', 'successful', 'Logins by SASL or certificate that were accepted'],
  [
    'successful_authentication_no_reauth_total',
    'successfulWithoutReauthentication',
    'Accepted SASL logins of clients that cannot re-authenticate',
  ],
  ['failed_authentication_total', 'failed', 'Logins and TLS handshakes that were refused'],
  ['successful_reauthentication_total', 'successfulReauthentications', 'Re-authentications that were accepted'],
  ['failed_reauthentication_total', 'failedReauthentications', 'Re-authentications that were refused'],
  ['expired_connections_killed_count_total', 'expiredConnections', 'Connections closed because their session expired'],
]

export function loginFamilies({ logins }: MetricSources): Family[] {
  return COUNTERS.map(([name, count, help]) =>
    family(`kafka_server_socket_server_metrics_${name}`, 'counter', `${help}, by listener.`, () =>
      Array.from(logins.counts, ([listener, counts]) => ({ labels: { listener }, value: counts[count] })),
    ),
  )
}
