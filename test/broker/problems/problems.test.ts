// How the list is made, with scripted checks and peers.

import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { UNKNOWN_CALL } from '../../../broker/network/peers/private-calls.ts'
import { disks } from '../../../broker/problems/checks/disks.ts'
import { machine } from '../../../broker/problems/checks/machine.ts'
import { security } from '../../../broker/problems/checks/security.ts'
import { CLUSTER, problemOf, topicSubject } from '../../../broker/problems/condition.ts'
import { kindsOf } from '../../../broker/problems/kinds.ts'
import { Problems } from '../../../broker/problems/problems.ts'
import { MAX_PROBLEMS } from '../../../broker/problems/tally.ts'
import { UNASKED } from '../../../broker/problems/unchecked.ts'
import { nodeConditions } from '../../../broker/problems/verdicts.ts'
import { visibleTo } from '../../../broker/problems/visible.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { entriesOf } from '../../../protocol/problem-entries.ts'
import { seed } from '../../host/implementations.ts'

const MINUTE_MS = 60_000
const TEXTS = { severity: 'warning', title: 'T', meaning: 'M', remedy: 'R' }
const conditions = {
  mild: TEXTS,
  late: { ...TEXTS, afterMs: 30_000 },
  grave: { ...TEXTS, severity: 'critical', isSeenByAll: true, hasPlainDetail: true },
}
const scripted = (find) => ({ what: 'scripts', conditions, start: () => find })
const found = (name, topic = 't', more = {}) => ({ name, subject: topicSubject(topic), count: 1, ...more })
const lines = (problems) => problems.map(({ name, subject, count }) => `${name} ${subject.id} ${count}`)

/** `peers` has the response of each other broker, by its id. */
function start(checks, { peers = {}, hostOf = (id) => `node${id}`, sources = (_host) => ({}) } = {}) {
  const simulation = simulate(seed)
  const { host } = simulation.node('node')
  const brokers = Object.entries(peers).map(([id, response]) => {
    const features = response === 'kafka' ? [] : [{ name: 'milena.version' }]
    return { id: Number(id), features, endPoints: [{ host: hostOf(id) }] }
  })
  const attempt = async (id) => (peers[id]?.kinds ? { defaults: [], ...peers[id] } : peers[id])
  const privateCalls = { serve: () => {}, attempt, errorOf: () => '' }
  const node = {
    host,
    nodeId: 1,
    metadata: { image: { brokers: new Map(brokers.map((one) => [one.id, one])) } },
    privateCalls,
  }
  const problems = new Problems(node)
  const control = { channel: { controllerId: 1 }, lifecycle: { heartbeatAtMs: 0 } }
  problems.start(checks, { ...node, control, config: new BrokerConfig(), ...sources(host) })
  const listAfter = async (ms = 0) => {
    await simulation.run(ms)
    return await simulation.complete(problems.ofCluster())
  }
  return { simulation, problems, listAfter }
}

t.test('the names of the conditions are distinct, and in snake case', async (t) => {
  const names = [...nodeConditions().map(([name]) => name), ...Object.keys(UNASKED)]
  t.strictSame([...new Set(names.filter((name) => /^[a-z]+(_[a-z]+)+$/.test(name)))], names)
})

t.test('a problem is listed once it has lasted, keeps its time, and begins anew after a break', async (t) => {
  let findings = [found('late'), found('mild'), found('mild'), found('grave')]
  const { listAfter } = start([scripted(() => findings)])
  const first = await listAfter()
  t.strictSame(lines(first), ['grave t 1', 'mild t 2'])
  t.strictSame(
    (await listAfter(31_000)).map(({ sinceMs }) => sinceMs),
    Array(3).fill(first[0].sinceMs),
  )
  findings = []
  t.strictSame(await listAfter(), [])
  findings = [found('late'), found('late', 'old', { forMs: 30_000 })]
  t.strictSame(lines(await listAfter()), ['late old 1'])
})

t.test('a check that throws or hangs is listed beside its last findings, and stops no other', async (t) => {
  let find = () => [found('mild')]
  const { problems, listAfter } = start([scripted(() => find()), scripted(() => [found('grave')])])
  await listAfter()
  find = () => Promise.reject(new Error('broken'))
  t.match(await listAfter(), [{ name: 'grave' }, { name: 'check_failed', detail: 'broken' }, { name: 'mild' }])
  const hung = Promise.withResolvers()
  find = () => hung.promise
  await listAfter()
  find = () => []
  t.match(await listAfter(MINUTE_MS), [{}, { part: 'scripts', detail: /not finished/ }, { name: 'mild' }])
  hung.resolve([])
  t.strictSame(lines(await listAfter(1)), ['grave t 1'])
  problems.stop()
  t.strictSame(lines(await listAfter()), ['check_failed 1 0'])
})

t.test('callers share the checks, which run at most once a second', async (t) => {
  let count = 0
  const { simulation, problems } = start([scripted(() => [found('mild', 't', { count: ++count })])])
  for (let call = 0; call < 250; call++) {
    void problems.ofCluster()
    await simulation.run(10)
  }
  t.equal(count, 3)
})

t.test("the nodes' lists are joined, and a node that gives none is listed", async (t) => {
  const theirs = ['mild', 'grave', 'newer'].map((name) => problemOf(conditions[name] ?? TEXTS, found(name), 5))
  const peers = { 2: { kinds: kindsOf(theirs), contacts: [] }, 3: null, 4: UNKNOWN_CALL, 5: 'kafka' }
  const list = await start([scripted(() => [found('mild'), found('grave')])], { peers }).listAfter()
  const unasked = ['broker_silent 3 0', 'broker_not_checked 4 0', 'broker_not_checked 5 0']
  t.strictSame(lines(list), ['grave t 1', 'newer t 1', ...unasked, 'mild t 2'])
  t.equal(list[0].sinceMs, 5)
})

t.test('a chain of symptoms stands under its first cause, which takes their severity', async (t) => {
  const [a, b, c] = ['a', 'b', 'c'].map((resource) => [() => [resource]])
  const chain = {
    last: { ...TEXTS, severity: 'critical', needs: b },
    middle: { ...TEXTS, breaks: b, needs: a },
    other: { ...TEXTS, breaks: c, needs: c },
    first: { ...TEXTS, breaks: a },
    circular: { ...TEXTS, breaks: c, needs: c },
  }
  const find = () => Object.keys(chain).map((name) => found(name))
  const list = await start([{ ...scripted(find), conditions: chain }]).listAfter()
  const namesOf = (kinds) => kinds.map(({ name, severity }) => `${severity} ${name}`)
  t.strictSame(
    entriesOf(kindsOf(list)).map(({ cause, consequences }) => namesOf([cause, ...consequences])),
    [
      ['critical first', 'critical last', 'warning middle'],
      ['warning circular', 'warning other'],
    ],
  )
})

t.test('a flood of one problem hides no other, and the list says that it is incomplete', async (t) => {
  const flood = Array.from({ length: MAX_PROBLEMS + 1 }, (_, index) => found('mild', `t${index}`))
  const list = await start([scripted(() => [...flood, found('grave')])]).listAfter()
  const sizes = kindsOf(list).map(({ name, findings }) => `${name} ${findings.length}`)
  t.strictSame(sizes, ['grave 1', 'list_incomplete 1', `mild ${MAX_PROBLEMS}`])
})

t.test('a caller sees only subjects, topics and details that it may, and learns of any gap', async (t) => {
  const findings = [
    found('grave', 'own', { detail: 'plain' }),
    found('mild', 'own', { detail: 'secret' }),
    found('mild', 'secret'),
    found('mild', '', { subject: { type: 'group', id: 'own' }, topic: 'secret' }),
    found('mild', '', { subject: CLUSTER }),
  ]
  const list = await start([scripted(() => findings)], { peers: { 2: null } }).listAfter()
  const seen = (seesCluster, seesAllDetails) =>
    visibleTo({ seesCluster, seesAllDetails, sees: (_, name) => name === 'own' }, list).map(
      ({ name, subject, detail }) => `${name} ${subject.id} ${detail}`.trim(),
    )
  t.strictSame(seen(false, false), ['grave own', 'mild own', 'list_incomplete'])
  t.strictSame(seen(true, false), ['grave own plain', 'broker_silent 2', 'mild own', 'mild'])
  t.equal(seen(true, true)[2], 'mild own secret')
})

t.test('lasting trends are problems until they end', async (t) => {
  const sources = ({ clock }) => {
    const [startMs, expiryMs] = [clock.monotonic(), clock.now() + 90 * MINUTE_MS]
    const seconds = () => Math.min(clock.monotonic() - startMs, 65 * MINUTE_MS) / 1000
    const disk = { space: () => ({ totalSize: 100_000, freeSize: 39_000 - seconds() / 2 }) }
    return {
      host: { clock, disk, usage: () => ({ busySeconds: 0.9 * seconds() }) },
      replicas: {
        directories: [{ path: '/data', journal: { problem: null }, logs: () => [] }],
        placement: { offlineReasons: new Map() },
        copies: {},
      },
      health: { slowDirectories: new Map() },
      certificates: new Map([['SSL', () => expiryMs]]),
      logins: {
        get counts() {
          return new Map([['SSL', { failed: 2 * seconds() }]])
        },
      },
      audit: { droppedTotal: 1 },
      clockWatch: {},
      clusterClock: {},
      servers: [],
      budgets: new Map([['requests', { used: 95, limit: 100 }]]),
    }
  }
  const { listAfter } = start([disks, security, machine], { sources })
  const namesAfter = async (minutes) => (await listAfter(minutes * MINUTE_MS)).map(({ name }) => name).join(' ')
  t.equal(await namesAfter(5), 'audit_records_dropped certificate_expiring')
  t.equal(await namesAfter(60), 'disk_filling certificate_expiring logins_failing thread_saturated memory_exhausted')
  t.equal(await namesAfter(30), 'certificate_expired memory_exhausted')
})
