// How controllers without a quorum begin one from Kafka's files for a dynamic quorum, and how they join one.

import t from 'tap'
import { firstList, withVoter } from '../../../../../broker/controller/backends/voters/list/list.ts'
import { nextStep } from '../../../../../broker/controller/backends/voters/rule.ts'

const IDS = [1, 2, 3]
const EMPTY = { clusterId: null, hasMetadata: false, quorum: null, isServing: false }

/** What a node can intend. All of them have the three nodes as their bootstrap servers, unless the name says less. */
const INTENTS = {
  unformatted: () => ({ source: 'addresses', initialVoterIds: IDS }),
  'unformatted, and has not reached all': () => ({ source: 'addresses', initialVoterIds: [] }),
  'unformatted, and names only the others': (id) => ({
    source: 'addresses',
    initialVoterIds: IDS.filter((one) => one !== id),
  }),
  standalone: (id) => ({ source: 'format', initialVoterIds: [id] }),
  'initial controllers': () => ({ source: 'format', initialVoterIds: IDS }),
  'no initial controllers': () => ({ source: 'format', initialVoterIds: [] }),
  static: () => ({ source: 'voters', initialVoterIds: IDS }),
}
const stateOf = (nodeId, kind, more = {}) => ({
  ...EMPTY,
  nodeId,
  nonce: `n${nodeId}`,
  intent: INTENTS[kind](nodeId),
  ...more,
})
const stepsOf = (states) =>
  states.map((own) =>
    nextStep(
      own,
      states.filter((one) => one !== own),
      true,
    ),
  )
const initialVotersOf = (...kinds) =>
  stepsOf(kinds.map((kind, at) => stateOf(at + 1, kind))).flatMap((step) =>
    step.action === 'bootstrap' ? [step.initialVoterIds] : [],
  )

function* clusters() {
  const kinds = Object.keys(INTENTS)
  for (const first of kinds) for (const second of kinds) for (const third of kinds) yield [first, second, third]
}

t.test("each of Kafka's ways to format three nodes begins one quorum", async (t) => {
  const none = 'no initial controllers'
  t.strictSame(initialVotersOf('unformatted', 'unformatted', 'unformatted'), [IDS])
  t.strictSame(initialVotersOf('initial controllers', 'initial controllers', 'initial controllers'), [IDS])
  t.strictSame(initialVotersOf('standalone', none, none), [[1]])
  t.strictSame(initialVotersOf(none, none, 'standalone'), [[3]])
  t.strictSame(initialVotersOf('unformatted', 'standalone', 'unformatted'), [[2]])
  const [growing] = stepsOf([stateOf(1, 'unformatted', { hasMetadata: true }), stateOf(2, none), stateOf(3, none)])
  t.match(growing, { action: 'bootstrap', initialVoterIds: [1] }, 'as a single node that grows')
  t.strictSame(initialVotersOf('unformatted', none, none), [], 'but not as an empty one')
  t.strictSame(
    initialVotersOf('unformatted', 'initial controllers', 'initial controllers'),
    [IDS],
    'as after a recovery',
  )
})

t.test('formats that contradict each other begin none', async (t) => {
  t.strictSame(initialVotersOf('standalone', 'standalone', 'standalone'), [])
  t.strictSame(initialVotersOf('standalone', 'initial controllers', 'initial controllers'), [])
  t.strictSame(initialVotersOf('initial controllers', 'initial controllers', 'no initial controllers'), [])
  t.strictSame(initialVotersOf('no initial controllers', 'no initial controllers', 'no initial controllers'), [])
})

t.test('no three nodes begin two quorums, and none begins one against its format', async (t) => {
  const wrong = [...clusters()].filter((kinds) => {
    const found = initialVotersOf(...kinds)
    return found.length > 1 || found.flat().some((id) => kinds[id - 1] === 'no initial controllers')
  })
  t.strictSame(wrong, [])
})

t.test('no node begins a quorum while another that it names is silent', async (t) => {
  const wrong = [...clusters()].filter(
    ([own, other]) => nextStep(stateOf(1, own), [stateOf(2, other)], false).action !== 'wait',
  )
  t.strictSame(wrong, [])
})

t.test('a node that finds only itself begins a quorum only if its address can lead to no other', async (t) => {
  for (const source of ['addresses', 'format']) {
    const own = stateOf(1, 'standalone', { intent: { source, initialVoterIds: [1] } })
    t.match(nextStep(own, [], true, false), { action: 'wait', reason: 'only itself' })
    t.match(nextStep(own, [], true, true), { action: 'bootstrap', initialVoterIds: [1] })
  }
})

t.test('two nodes that each name the same observer do not begin two clusters', async (t) => {
  const observer = stateOf(2, 'unformatted', { intent: { source: 'format', initialVoterIds: [] } })
  for (const initialVoterIds of [
    [1, 2],
    [2, 3],
  ]) {
    const nodeId = initialVoterIds.find((id) => id !== 2)
    const own = stateOf(nodeId, 'unformatted', { intent: { source: 'addresses', initialVoterIds } })
    t.strictSame(nextStep(own, [observer], true), { action: 'wait', forIds: [2], reason: 'names an observer' })
    t.match(nextStep({ ...own, hasMetadata: true }, [observer], true), {
      action: 'bootstrap',
      initialVoterIds: [nodeId],
    })
  }
})

/** The clusters that empty nodes begin. Each list has a node's bootstrap servers; with none, it only observes. */
function clustersFrom(lists) {
  const states = lists.map((initialVoterIds, at) => {
    const source = initialVoterIds.length > 0 ? 'addresses' : 'format'
    return stateOf(at + 1, 'unformatted', { intent: { source, initialVoterIds } })
  })
  return states.flatMap((own) => {
    const named = states.filter((one) => one !== own && own.intent.initialVoterIds.includes(one.nodeId))
    const step = nextStep(own, named, true, true)
    return step.action === 'bootstrap' ? [step.initialVoterIds] : []
  })
}

t.test('two majorities that each name the same observer do not begin two clusters', async (t) => {
  const [left, right] = [
    [1, 2, 5],
    [3, 4, 5],
  ]
  t.strictSame(clustersFrom([left, left, right, right, []]), [])
  t.strictSame(clustersFrom([left, left, right, right, [1, 3]]), [], 'also if that only fails to name itself')
})

t.test('empty nodes without a format begin a cluster only if they all name exactly each other', async (t) => {
  const subsets = Array.from({ length: 8 }, (_, bits) => IDS.filter((id) => bits & (1 << (id - 1))))
  const files = subsets.flatMap((first) => subsets.flatMap((second) => subsets.map((third) => [first, second, third])))
  const expected = (lists) =>
    subsets.filter((ids) => ids.length > 0 && ids.every((id) => lists[id - 1].join() === ids.join()))
  const text = (found) => found.map((ids) => ids.join()).sort()
  t.strictSame(
    files.filter((lists) => String(text(clustersFrom(lists))) !== String(text(expected(lists)))),
    [],
  )
})

t.test('a new quorum knows of every node that has metadata, also of one that does not vote', async (t) => {
  const used = { hasMetadata: true, clusterId: 'A' }
  const [step] = stepsOf([stateOf(1, 'standalone'), stateOf(2, 'unformatted', used), stateOf(3, 'unformatted', used)])
  t.strictSame(step, {
    action: 'bootstrap',
    initialVoterIds: [1],
    bootstrap: { nonces: ['n1'], clusterId: 'A', idsWithMetadata: [2, 3] },
  })
})

const bootstrap = { id: 'q', nonces: [], clusterId: null, idsWithMetadata: [] }
const listOf = (ids, epoch = 1) => ({ ...firstList(ids), epoch })
const member = (nodeId, list, more = {}) =>
  stateOf(nodeId, 'unformatted', { nonce: null, quorum: { bootstrap, list }, isServing: true, ...more })
const actionOf = (own, ...responses) => nextStep(own, responses, true).action

t.test('whatever its format, a node never begins a quorum beside one that exists', async (t) => {
  for (const kind of Object.keys(INTENTS)) {
    const [own, list] = [stateOf(1, kind), listOf(IDS)]
    t.equal(actionOf(own, member(2, list), member(3, list)), 'replace', kind)
    t.equal(actionOf(own, member(2, list, { isServing: false }), stateOf(3, 'unformatted')), 'wait', kind)
    t.equal(actionOf(own, member(2, listOf([2, 3]))), 'observe', kind)
    const observer = { ...own, quorum: { bootstrap, list: listOf([4, 5]) } }
    t.equal(actionOf(observer, stateOf(2, 'unformatted'), stateOf(3, 'unformatted')), 'wait', kind)
  }
})

t.test('the newest list decides whether a node may get a member', async (t) => {
  const [own, old] = [stateOf(1, 'unformatted'), listOf(IDS)]
  const stateIn = (state) => withVoter(listOf(IDS, 2), { ...old.voters[0], state })
  t.equal(actionOf(own, member(2, old), member(3, listOf([2, 3], 2))), 'observe')
  t.equal(actionOf(own, member(2, old), member(3, stateIn('leaving'))), 'wait')
  t.equal(actionOf(own, member(2, listOf([2, 3])), member(3, stateIn('joining'))), 'replace')
})

t.test("a node with another cluster's directories refuses before it gets a member", async (t) => {
  const others = [2, 3].map((id) => member(id, listOf(IDS), { clusterId: 'A' }))
  t.match(nextStep(stateOf(1, 'unformatted', { clusterId: 'B' }), others, true), {
    action: 'refuse',
    other: { nodeId: 2 },
  })
  t.equal(actionOf(stateOf(1, 'unformatted', { clusterId: 'A' }), ...others), 'replace')
})
