// Delayed records and views, for the source partitions that this node leads.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { DelayReport, ForwarderReport } from '../delivery/delay/forwarders.ts'

const QUANTILES = [0.5, 0.99, 0.999]

/** `delay.forwarders` is null until the cluster has an inlet or a view. */
export function delayFamilies(delay: { readonly forwarders: DelayReport | null }, monotonic: () => number): Family[] {
  const perForwarder = (name: string, help: string, read: (report: ForwarderReport) => number | null) =>
    family(name, 'gauge', help, function* () {
      for (const report of delay.forwarders?.reports() ?? []) {
        const value = read(report)
        if (value !== null) yield { labels: { topic: report.topic, partition: report.partition }, value }
      }
    })
  return [
    perForwarder('milena_delay_waiting_records', 'Delayed records that wait for their time.', ({ waiting }) => waiting),
    perForwarder(
      'milena_mover_lag_records',
      "Offsets of an inlet or a view's source not read yet.",
      ({ unread }) => unread,
    ),
    perForwarder('milena_mover_retrying', '1 while records cannot be moved to the topic.', (one) =>
      Number(one.isRetrying),
    ),
    family('milena_delay_released_records_total', 'counter', 'Delayed records released since the start.', () =>
      delay.forwarders === null ? [] : [{ labels: {}, value: delay.forwarders.lateness.count }],
    ),
    family(
      'milena_delay_lateness_seconds',
      'gauge',
      'Time from being due to being committed in the topic, as quantiles over the last one to two minutes.',
      () =>
        (delay.forwarders?.lateness.quantiles(QUANTILES, monotonic()) ?? []).map((ms, index) => ({
          labels: { quantile: String(QUANTILES[index]) },
          value: ms / 1000,
        })),
    ),
  ]
}
