import t from 'tap'
import { firstList } from '../../../../../broker/controller/backends/voters/list/list.ts'
import { nextStep as stepOfRule } from '../../../../../broker/controller/backends/voters/rule.ts'

/** In these tests, controller.quorum.voters gives both a node's intent and its list. */
const asNamed = ({ voterIds, bootstrap, ...rest }) => ({
  ...rest,
  intent: { source: 'voters', initialVoterIds: voterIds },
  quorum: bootstrap && { bootstrap, list: firstList(voterIds) },
})

function nextStep(own, responses) {
  const step = stepOfRule(asNamed(own), responses.map(asNamed), responses.length === own.voterIds.length - 1)
  return { bootstrap: step.quorum?.bootstrap, ...step }
}

const bootstrap = (id, nonces = []) => ({ id, nonces, clusterId: null, idsWithMetadata: [] })
const EMPTY = { clusterId: null, hasMetadata: false, bootstrap: null, isServing: false }

/** Every kind of response that the rule can tell apart. */
const KINDS = {
  silent: null,
  empty: {},
  formatted: { clusterId: 'A' },
  withMetadata: { clusterId: 'A', hasMetadata: true },
  withForeignMetadata: { clusterId: 'B', hasMetadata: true },
  otherList: { voterIds: [1, 2, 9] },
  expecting: { bootstrap: bootstrap('new', ['own']) },
  member: { nonce: null, bootstrap: bootstrap('q') },
  serving: { nonce: null, bootstrap: bootstrap('q'), isServing: true },
  servingElsewhere: { nonce: null, bootstrap: bootstrap('r'), isServing: true },
}

function* combinations(count) {
  if (count === 0) yield []
  else for (const rest of combinations(count - 1)) for (const kind of Object.keys(KINDS)) yield [...rest, kind]
}

function expectedAction(nodeId, ownKind, kinds) {
  const count = (...wanted) => [ownKind, ...kinds].filter((kind) => wanted.includes(kind)).length
  const voterCount = kinds.length + 1
  if (count('expecting') > 0) return 'follow'
  if (2 * Math.max(count('serving'), count('servingElsewhere')) > voterCount) return 'replace'
  const areAllNew = [count('empty', 'formatted', 'withMetadata'), count('empty', 'withForeignMetadata')].includes(
    voterCount,
  )
  return areAllNew && nodeId === 1 ? 'bootstrap' : 'wait'
}

for (const voterCount of [2, 3, 4, 5]) {
  t.test(`the rule decides every combination of responses among ${voterCount} voters`, async (t) => {
    const voterIds = Array.from({ length: voterCount }, (_, index) => index + 1)
    const stateOf = (nodeId, kind) => ({ ...EMPTY, nodeId, voterIds, nonce: `n${nodeId}`, ...KINDS[kind] })
    const wrong = []
    let count = 0
    for (const nodeId of voterIds) {
      const otherIds = voterIds.filter((id) => id !== nodeId)
      for (const ownKind of ['empty', 'withMetadata']) {
        const own = { ...stateOf(nodeId, ownKind), nonce: 'own' }
        for (const kinds of combinations(voterCount - 1)) {
          const responses = kinds.flatMap((kind, at) => (kind === 'silent' ? [] : stateOf(otherIds[at], kind)))
          const step = nextStep(own, responses)
          const statesWithMetadata = [own, ...responses].filter(({ hasMetadata }) => hasMetadata)
          const isRight = {
            wait: () => step.forIds.length > 0 && step.forIds.every((id) => otherIds.includes(id)),
            replace: () => step.admittingVoterIds.every((id) => kinds[otherIds.indexOf(id)].startsWith('serving')),
            follow: () => step.bootstrap.id === 'new',
            bootstrap: () =>
              step.bootstrap.nonces.length === voterCount &&
              step.bootstrap.idsWithMetadata.join() === statesWithMetadata.map((one) => one.nodeId).join() &&
              statesWithMetadata.every(({ clusterId }) => clusterId === step.bootstrap.clusterId),
          }[step.action]()
          if (!isRight || step.action !== expectedAction(nodeId, ownKind, kinds)) wrong.push({ nodeId, kinds, step })
          count++
        }
      }
    }
    t.strictSame(wrong.slice(0, 3), [])
    t.equal(count, voterCount * 2 * Object.keys(KINDS).length ** (voterCount - 1))
  })
}

t.test('settings that name other voters than the quorum has change nothing', async (t) => {
  const serving = [1, 2, 3].map((nodeId) => ({ ...EMPTY, ...KINDS.serving, nodeId, voterIds: [1, 2, 3] }))
  const empty = (nodeId) => ({ ...EMPTY, nodeId, nonce: 'own', voterIds: [1, 2, 3, 4] })
  t.equal(nextStep(empty(4), serving).action, 'observe')
  t.equal(nextStep(empty(3), serving.slice(0, 2)).action, 'replace')
})

/**
 * Explores every order in which three voters ask each other one at a time, decide on those possibly outdated responses,
 * and lose their disks. `used` has each initial voter's identity under which a member has started.
 */
function explore(maxLosses) {
  const voterIds = [1, 2, 3]
  const empty = (nodeId, loss) => ({ nodeId, nonce: `${nodeId}.${loss}`, bootstrap: null, heard: {} })
  const states = [{ voters: voterIds.map((id) => empty(id, 0)), losses: 0, used: [] }]
  const seen = new Set()
  const found = { reused: 0, replaced: 0, whole: 0 }
  for (const state of states) {
    const { voters, losses, used } = state
    const sizeOf = (quorum) => voters.filter((one) => quorum !== null && one.bootstrap?.id === quorum.id).length
    const describe = ({ heard: _, ...one }) => ({ ...EMPTY, ...one, voterIds, isServing: sizeOf(one.bootstrap) > 1 })
    if (sizeOf(voters[0].bootstrap) === 3) found.whole++
    for (const [at, voter] of voters.entries()) {
      const go = (changed, more = {}) => {
        const next = { ...state, ...more, voters: voters.with(at, changed) }
        const key = JSON.stringify(next)
        if (!seen.has(key)) states.push(next)
        seen.add(key)
      }
      if (losses < maxLosses) go(empty(voter.nodeId, losses + 1), { losses: losses + 1 })
      if (voter.nonce === null) continue
      for (const other of voters.filter((one) => one !== voter && !voter.heard[one.nodeId])) {
        go({ ...voter, heard: { ...voter.heard, [other.nodeId]: describe(other) } })
      }
      const step = nextStep(describe(voter), Object.values(voter.heard))
      const quorum = step.action === 'bootstrap' ? { ...step.bootstrap, id: voter.nonce } : step.bootstrap
      const joined = { ...voter, nonce: null, bootstrap: quorum, heard: {} }
      // etcd grants a replacement only while the majority lasts.
      if (step.action === 'wait' || (step.action === 'replace' && sizeOf(quorum) < 2)) go({ ...voter, heard: {} })
      else if (step.action === 'replace') {
        found.replaced++
        go(joined)
      } else {
        const identity = `${quorum.id} ${voter.nodeId}`
        if (used.includes(identity)) found.reused++
        go(joined, { used: [...used, identity].sort() })
      }
    }
  }
  return found
}

t.test('no order of responses and lost disks lets a voter use an identity twice', async (t) => {
  const { reused, replaced, whole } = explore(2)
  t.equal(reused, 0)
  t.ok(replaced > 0 && whole > 0, 'the exploration reaches replacements and whole quorums')
})
