// `milena init` sets every safeguard, and the doctor names each one that is off. chart.ts checks the Helm chart.

import t from 'tap'
import { BrokerConfig } from '../../broker/config/broker-config.ts'
import { reviewSettings } from '../../cli/doctor/review/settings.ts'
import { NEW_PLAN, parsePlace, withNodes } from '../../cli/init/plan.ts'
import { serverProperties } from '../../cli/init/settings.ts'
import { SAFEGUARDS } from '../../cli/safeguards.ts'
import { parseProperties } from '../../storage/java-properties.ts'

const plan = withNodes({ ...NEW_PLAN, data: '/data', nodes: [] }, ['a', 'b', 'c'].map(parsePlace))
const written = parseProperties(serverProperties('/root', plan, plan.nodes[0]!, 'secret'))
const defaults = new BrokerConfig({})
const NAMES = [...SAFEGUARDS.map(({ name }) => name), 'milena.auto.format.enable', 'milena.service.listeners']

/** The safeguards that the doctor tells to set on a node with these properties. */
function advised(properties: Record<string, string | undefined>, nodeCount = 3): string[] {
  const entryOf = (name) => ({ value: properties[name] ?? String(defaults.get(name) ?? ''), isSensitive: false })
  const findings = reviewSettings({ id: 1, configs: new Map(NAMES.map((name) => [name, entryOf(name)])) }, nodeCount)
  return SAFEGUARDS.map(({ name }) => name).filter((name) =>
    findings.some(({ remedy }) => remedy?.includes(`${name}=`)),
  )
}

t.test('the doctor misses no safeguard in the files of milena init', async (t) => {
  t.strictSame(advised(written), [])
})

t.test('the doctor names a safeguard that is left at its default', async (t) => {
  for (const { name } of SAFEGUARDS) t.strictSame(advised({ ...written, [name]: undefined }), [name])
})

t.test('a single node without the REST API needs only the list of its directories', async (t) => {
  t.strictSame(advised({}, 1), ['milena.known.dirs.file'])
})

t.test('the doctor warns of a policy class on Milena, and not on Kafka, which runs it', async (t) => {
  const configs = new Map([['create.topic.policy.class.name', { value: 'a.Policy', isSensitive: false }]])
  const findings = () => reviewSettings({ id: 1, configs }, 1).filter(({ subject }) => subject === 'plug-ins')
  t.strictSame(findings(), [])
  configs.set('milena.flush.on.acks.all', { value: 'true', isSensitive: false })
  t.match(findings(), [{ status: 'warning', message: /not enforced/ }])
})
