// Clients' use of old versions, and their refusals. The list of clients says who they are.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { MetricSources } from './sources.ts'

export const clientListFamilies = ({ clientList }: MetricSources): Family[] => [
  family(
    'kafka_network_requestmetrics_deprecatedrequests_total',
    'counter',
    'Requests in versions that Kafka 4 has dropped, by API, version and client software.',
    () =>
      Array.from(clientList.oldVersionCounts, ([series, value]) => {
        const [request = '', version = '', clientSoftwareName = '', clientSoftwareVersion = ''] = series.split(' ')
        return { labels: { request, version, clientSoftwareName, clientSoftwareVersion }, value }
      }),
  ),
  family('milena_client_refusals_total', 'counter', 'Refused requests, logins and connections, by kind.', () =>
    Array.from(clientList.refusalCounts, ([kind, value]) => ({ labels: { kind }, value })),
  ),
]
