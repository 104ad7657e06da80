// The Prometheus names of what clients push. A client may choose any text, while one reserved label or one repeated
// series makes a scraper reject the whole scrape, and a name of the broker's would falsify its metrics.

import type { ClientAttributes } from '../../config/client-metrics/subscription.ts'

/** The prefixes of the broker's own families, and the series that Prometheus itself writes. */
const RESERVED_METRIC = /^(kafka_|milena_|process_|scrape_|__|ALERTS|up$)/
const RESERVED_LABEL = /^__/
const CLIENT_LABELS = ['client_instance_id', 'client_id', 'client_software_name', 'client_software_version'] as const

/** org.apache.kafka.producer.record.rate → org_apache_kafka_producer_record_rate; process.x → client_process_x. */
export function metricName(pushed: string): string {
  return prometheusName(pushed, RESERVED_METRIC)
}

/**
 * The labels of a point, sorted by name, so that points which Prometheus takes for one series have equal labels. What
 * the broker knows of the client wins over attributes: the instance id keeps the series of different clients apart.
 */
export function labelsOf(attributes: ReadonlyMap<string, string>, client: ClientAttributes): Record<string, string> {
  const labels = new Map<string, string>()
  // To Prometheus a label with an empty value is no label.
  for (const [key, value] of attributes) if (value !== '') labels.set(prometheusName(key, RESERVED_LABEL), value)
  for (const name of CLIENT_LABELS) labels.set(name, client[name])
  return Object.fromEntries([...labels].sort(([a], [b]) => (a < b ? -1 : 1)))
}

function prometheusName(text: string, reserved: RegExp): string {
  const name = text.replaceAll(/[^A-Za-z0-9_]/g, '_').replace(/^\d/, '_$&')
  return reserved.test(name) ? `client_${name}` : name
}
