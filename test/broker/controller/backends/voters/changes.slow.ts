// Explores every order in which the voters change. A step is decided from the state of one moment, and its call takes
// effect at any later one, or never. A decider keeps nothing between two steps, so this covers a crash of any node, and
// a power failure of all, between any two calls. In each run one node dies for good or loses its disk, at any moment.

import t from 'tap'
import { isRefusal, withAdded, withRemoved } from '../../../../../broker/controller/backends/voters/list/edits.ts'
import { firstList, voterIn } from '../../../../../broker/controller/backends/voters/list/list.ts'
import {
  isStoppedToLeave,
  nextAsLeader,
  nextToJoin,
} from '../../../../../broker/controller/backends/voters/list/next-change.ts'

const RULES = { nextAsLeader, nextToJoin, withRemoved }
/** More steps than any change needs once nothing goes wrong. */
const MAX_STEPS = 30

const keyOf = (nodeId) => ({ nodeId, directoryId: `directory-${nodeId}` })
const votingIn = ({ members }) => members.filter(({ isLearner }) => !isLearner)
const runs = (state, { id, nodeId }) => state.deadId !== nodeId && state.own[nodeId] === id
const hasQuorum = (state) => 2 * votingIn(state).filter((one) => runs(state, one)).length > votingIn(state).length

function viewOf(state) {
  const runningIds = Object.keys(state.own)
    .map(Number)
    .filter((id) => id !== state.deadId)
  const servingIds = votingIn(state).flatMap((one) => (runs(state, one) ? one.nodeId : []))
  // A stopped member starts again as soon as the quorum needs it, so it counts as serving here.
  const isStopped = (id) =>
    voterIn(state.list, id)?.state === 'leaving' && isStoppedToLeave(state.list, id, { servingIds }, false)
  const startedIds = servingIds.filter((id) => !isStopped(id))
  return { list: state.list, members: state.members, runningIds, servingIds, startedIds }
}

/** The calls that the running nodes would send now. Any member that serves may believe that it leads. */
function decisions(state, rules) {
  const view = viewOf(state)
  const asLeader = view.servingIds.map((nodeId) => ({ nodeId, change: rules.nextAsLeader(view, nodeId) }))
  const toJoin = view.runningIds.map((nodeId) => ({
    nodeId,
    change: rules.nextToJoin(view, nodeId, state.own[nodeId]),
  }))
  return [...asLeader, ...toJoin].flatMap(({ nodeId, change }) => {
    if (change === null || change.action === 'wait' || change.action === 'hand over to') return []
    if (change.action === 'write') return { ...change, epoch: state.list.epoch }
    if (change.action === 'add learner') return { ...change, nodeId }
    return { action: change.action, id: change.member.id, sawFault: state.hasFailed }
  })
}

/** As etcd applies the call. `isHeard`: the caller gets the response, and starts the member that it has added. */
function applied(state, call, isHeard) {
  const { members, list } = state
  if (call.action === 'write') {
    return call.epoch === list.epoch ? { ...state, list: { ...call.list, epoch: list.epoch + 1 } } : state
  }
  if (call.action === 'promote') {
    return { ...state, members: members.map((one) => (one.id === call.id ? { ...one, isLearner: false } : one)) }
  }
  if (call.action === 'remove') {
    // A node whose member has been removed sets it aside.
    const own = Object.entries(state.own).map(([nodeId, id]) => [nodeId, id === call.id ? null : id])
    return { ...state, members: members.filter(({ id }) => id !== call.id), own: Object.fromEntries(own) }
  }
  const { nodeId } = call
  if (members.some((one) => one.nodeId === nodeId || (one.isLearner && !call.votes))) return state
  // The lowest id that nothing refers to stands for a new one, which keeps the number of states finite.
  const used = [...state.calls.map(({ id }) => id), ...Object.values(state.own)]
  const id = [0, 1, 2, 3, 4].map((count) => `${nodeId}.${count}`).find((one) => !used.includes(one))
  const added = [...members, { id, nodeId, isLearner: !call.votes }].sort((left, right) => left.nodeId - right.nodeId)
  return { ...state, members: added, own: isHeard ? { ...state.own, [nodeId]: id } : state.own }
}

function* successors(state, rules, { nodeIds, requestCount, lateCount }) {
  if (!state.hasFailed) {
    for (const nodeId of nodeIds) {
      // An operator who asks for two voters knows that they survive no fault.
      if (votingIn(state).length < 3) continue
      yield { ...state, hasFailed: true, deadId: nodeId }
      yield { ...state, hasFailed: true, own: { ...state.own, [nodeId]: null } }
    }
  }
  for (const nodeId of state.requests < requestCount ? nodeIds : []) {
    const mayAdd = nodeId !== state.deadId && state.own[nodeId] === null && !voterIn(state.list, nodeId)
    const edits = [rules.withRemoved(state.list, keyOf(nodeId), viewOf(state))]
    if (mayAdd) edits.push(withAdded(state.list, keyOf(nodeId), []))
    for (const list of edits.filter((one) => !isRefusal(one) && one !== state.list)) {
      yield { ...state, requests: state.requests + 1, list: { ...list, epoch: list.epoch + 1 } }
    }
  }
  for (const call of decisions(state, rules)) {
    yield { ...applied(state, call, true), last: call }
    if (state.calls.length < lateCount) yield { ...state, calls: [...state.calls, call] }
  }
  for (const call of state.calls) {
    const rest = { ...state, calls: state.calls.filter((one) => one !== call) }
    yield rest
    yield { ...applied(rest, call, false), last: call }
  }
}

/** Why the members do not come to follow the list if nothing more goes wrong; null if they do. */
function unfinished(start, rules) {
  let state = { ...start, calls: [] }
  for (let count = 0; count < MAX_STEPS; count++) {
    const [call] = decisions(state, rules)
    if (call !== undefined) state = applied(state, call, true)
    // A removal can leave two voters, of which one has failed since it was asked for.
    else if (state.hasFailed && state.list.voters.filter((one) => one.state !== 'leaving').length < 3) return null
    else {
      const { servingIds } = viewOf(state)
      // Of four voters, three have to commit a removal, and the leaving one is not among them.
      const awaitsDead = voterIn(state.list, state.deadId) && state.list.voters.length === 4 && servingIds.length === 3
      const isSettled = ({ nodeId, state: stage }) =>
        nodeId === state.deadId
          ? stage !== 'leaving'
          : (stage === 'voting' || (stage === 'leaving' && awaitsDead)) && servingIds.includes(nodeId)
      if (!state.list.voters.every(isSettled)) return 'a change is stuck'
      return state.members.every(({ nodeId }) => voterIn(state.list, nodeId)) ? null : 'a member is left over'
    }
  }
  return 'the steps do not end'
}

function explore(voterCount, limits, rules = RULES) {
  const voterIds = limits.nodeIds.slice(0, voterCount)
  const first = {
    list: firstList(voterIds),
    members: voterIds.map((nodeId) => ({ id: `${nodeId}.0`, nodeId, isLearner: false })),
    own: Object.fromEntries(limits.nodeIds.map((id) => [id, voterIds.includes(id) ? `${id}.0` : null])),
    calls: [],
    requests: 0,
    hasFailed: false,
    deadId: null,
  }
  const states = [first]
  const seen = new Set()
  const faults = new Set()
  const sizes = new Set()
  for (const state of states) {
    for (const { last, ...next } of successors(state, rules, limits)) {
      if (!hasQuorum(next)) {
        // No check can foresee a fault that follows it, and two voters survive none.
        const isUnforeseeable = last?.action === 'remove' && !last.sawFault && votingIn(next).length < 3
        if (!isUnforeseeable) faults.add('the quorum is lost')
        continue
      }
      const key = JSON.stringify(next)
      if (seen.has(key)) continue
      seen.add(key)
      states.push(next)
      sizes.add(votingIn(next).length)
      faults.add(unfinished(next, rules))
    }
    if ([...faults].some((fault) => fault !== null)) break
  }
  return { faults: [...faults].filter((fault) => fault !== null), sizes: [...sizes].sort(), count: seen.size }
}

const isLarge = process.env.LARGE !== undefined
const CASES = [
  { voterCount: 1, nodeIds: [1, 2, 3], requestCount: 3, lateCount: 1, sizes: [1, 2, 3] },
  { voterCount: 3, nodeIds: [1, 2, 3, 4], requestCount: 2, lateCount: 1, sizes: [1, 2, 3, 4] },
  { voterCount: 4, nodeIds: [1, 2, 3, 4, 5], requestCount: 2, lateCount: 1, sizes: [2, 3, 4, 5] },
]

for (const { voterCount, sizes, ...limits } of CASES) {
  t.test(`no order of changes to ${voterCount} voters ends the quorum or needs an operator`, async (t) => {
    const more = isLarge ? { requestCount: 3, lateCount: 2 } : {}
    const found = explore(voterCount, { ...limits, ...more })
    t.comment(`${found.count} states`)
    t.strictSame(found.faults, [])
    t.strictSame(
      sizes.filter((size) => !found.sizes.includes(size)),
      [],
      'the exploration reaches quorums of each size',
    )
  })
}

const allServe = (view) => ({ ...view, servingIds: [1, 2, 3, 4], startedIds: [] })
const BROKEN = {
  'a removal that is not checked': [
    'the quorum is lost',
    { nextAsLeader: (view, nodeId) => nextAsLeader(allServe(view), nodeId) },
  ],
  'a newcomer that votes at once': [
    'the quorum is lost',
    {
      nextToJoin(...given) {
        const change = nextToJoin(...given)
        return change?.action === 'add learner' ? { ...change, votes: true } : change
      },
    },
  ],
  'a late learner that nobody removes': [
    'a member is left over',
    {
      nextAsLeader: (view, nodeId) =>
        nextAsLeader({ ...view, members: view.members.filter((one) => voterIn(view.list, one.nodeId)) }, nodeId),
    },
  ],
}

for (const [name, [fault, broken]] of Object.entries(BROKEN)) {
  t.test(`the exploration finds ${name}`, async (t) => {
    t.strictSame(explore(3, CASES[1], { ...RULES, ...broken }).faults, [fault])
  })
}
