// An alert on a metric or a label that does not exist never fires, and Prometheus does not complain of it.

import { readFileSync } from 'node:fs'
import t from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import { alertsOf, nodeConditions } from '../../broker/problems/verdicts.ts'
import { sleep } from '../clients/harness.ts'
import { Authority, pemProperties } from '../harness/certificates.ts'
import { signedHeaders } from '../service/api/sqs/sqs-client.ts'
import { alerts, panels } from './monitoring-files.ts'

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
const all = (text: string, pattern: RegExp) => Array.from(text.matchAll(pattern), ([, found]) => found!)

/** Prometheus adds these to every series. */
const TARGET_LABELS = ['job', 'instance', 'namespace']
const HTTP = { 'milena.http.listeners': 'http://127.0.0.1:0' }

const scrape = async ({ httpListeners }: Broker) =>
  (await fetch(`http://127.0.0.1:${httpListeners[0]!.port}/metrics`, { headers: { connection: 'close' } })).text()

/** The metrics of queues are not in the reference's table. */
async function scrapeWithQueue(): Promise<string> {
  await using broker = await Broker.start({ sqs: true, properties: HTTP })
  const variables = broker.sqsEnvironment!
  const url = new URL(variables.AWS_ENDPOINT_URL_SQS)
  const key = { access: variables.AWS_ACCESS_KEY_ID, secret: variables.AWS_SECRET_ACCESS_KEY }
  const body = JSON.stringify({ QueueName: 'orders' })
  for (let round = 0; round < 600; round++) {
    const headers = signedHeaders(key, url.host, 'CreateQueue', body, Date.now(), {})
    await (await fetch(url, { method: 'POST', headers, body })).arrayBuffer()
    const text = await scrape(broker)
    if (text.includes('\nmilena_queue_available_messages')) return text
    await sleep(100)
  }
  throw new Error('the queue has no metrics')
}

t.test('every metric and label in the alert rules and the dashboard exists', async (t) => {
  const labelsOf = new Map<string, string[]>([['up', []]])
  // Another test keeps this table equal to a scrape of a broker under load.
  for (const [, name, labels] of read('docs/reference/metrics.md').matchAll(/^\| `(\w+)` \| \w+ \|(.*?)\|/gm)) {
    labelsOf.set(name!, all(labels!, /`(\w+)`/g))
  }
  for (const [, name, labels] of (await scrapeWithQueue()).matchAll(/^(milena_queue_\w+)(\{.*\})/gm)) {
    labelsOf.set(name!, all(labels!, /(\w+)="/g))
  }
  t.ok(alerts.length > 20 && panels.length > 20)
  for (const { name, query, template } of [...alerts, ...panels]) {
    const selectors = [...query.matchAll(/(\w+)\{(.*?)\}/g)]
    const ofQuery = [...all(query, /by \((.*?)\)/g).flatMap((list) => list.split(', '))]
    const named = [...ofQuery, ...all(template, /\{\{(?: \$labels\.)?(\w+)/g)]
    const problems = selectors.flatMap(([, metric, matchers]) => {
      const own = labelsOf.get(metric!.replace(/_bucket$/, ''))
      if (own === undefined) return [`no metric ${metric}`]
      const isScalar = query.includes(`scalar(sum(rate(${metric}{`)
      const labels = [...(isScalar ? [] : named), ...all(matchers!, /(\w+)(?:=~?|![=~])"/g)]
      return labels.filter((one) => ![...own, ...TARGET_LABELS].includes(one)).map((one) => `no ${one} in ${metric}`)
    })
    // A metric without a selector would escape this test, and would also match the series of other programs.
    const bare = all(query, /\b((?:kafka|milena|process)_\w+)\b(?!\{)/g)
    t.strictSame([selectors.length > 0, problems, bare], [true, [], []], name)
  }
})

t.test('every alert links to a section that names it and says what to do', async (t) => {
  for (const { name, runbook } of alerts) {
    const [page, anchor] = runbook.split('#')
    const sections = read(page!).split(/^## /m)
    const section = sections.find((text) => text.split('\n')[0]!.toLowerCase().replaceAll(' ', '-') === anchor)
    t.match(section, `\`${name}\``, name)
  }
})

t.test('every condition has a rule, and every rule a condition', async (t) => {
  const named = new Set(nodeConditions().flatMap(([, condition]) => alertsOf(condition)))
  t.strictSame([...named].sort(), alerts.map(({ name }) => name).sort())
})

t.test('the metrics tell when the certificate of each listener, or its authority, expires', async (t) => {
  const until = (year: number) => ({ validity: [new Date('2000'), new Date(`${year}`)] as const })
  const authority = new Authority()
  const properties = {
    ...HTTP,
    listeners: 'SSL://127.0.0.1:0',
    'milena.service.listeners': 'https://127.0.0.1:0',
    'milena.service.admin.password': 'password of the admin',
    'milena.service.password.cost': 1,
    ...pemProperties(authority.issue('CN=broker', until(2090))),
    // This one outlives its authority, which expires in 2099.
    ...pemProperties(authority.issue('CN=broker', until(2120)), 'listener.name.service.'),
  }
  await using broker = await Broker.start({ properties })
  const text = await scrape(broker)
  t.strictSame(all(text, /^milena_certificate_expiry_timestamp_seconds(.*)/gm), [
    `{listener="SSL"} ${Date.parse('2090') / 1000}`,
    `{listener="SERVICE"} ${Date.parse('2099') / 1000}`,
  ])
  t.match(text, /^milena_ready 1$/m)
})
