// Gives the rule every combination of its facts, and checks what must hold whatever its cases and their order are.

import t from 'tap'
import { roleOf } from '../../../../../broker/config/node-role.ts'
import { CASES, decideStart } from '../../../../../broker/controller/backends/start/rule.ts'

/** Every object that has one of the listed values for each key. */
const product = (choices) =>
  Object.entries(choices).reduce(
    (all, [key, values]) => all.flatMap((one) => values.map((value) => ({ ...one, [key]: value }))),
    [{}],
  )

const BOTH = [false, true]
const VOTERS = { 'controller.quorum.voters': '1@a:9093,2@b:9093' }
const ETCD = { 'milena.etcd.endpoints': 'http://a:2379' }
const BROKER = { 'process.roles': 'broker' }
const CORE = { 'milena.core.role': 'staying' }
const ROLES = [
  {},
  { 'process.roles': 'controller' },
  VOTERS,
  ETCD,
  { ...ETCD, ...CORE },
  BROKER,
  { ...BROKER, ...CORE },
]
const MARKERS = product({ voters: [undefined, '/d'], etcd: [undefined, '/d'], brokerOnly: [undefined, '/d'] })

const named = (property, is) => ({ property: `controller.quorum.${property}`, entry: 'a:9093', is })
const LISTS = ['voters', 'bootstrap.servers'].map((property) => [
  [],
  ...['this node', 'another node', 'unknown host', 'unreadable'].map((is) => [named(property, is)]),
])
const FORMATS = [null, ...product({ voterIds: [[], [1], [2], [1, 2]], isDynamic: BOTH })]

const isMarked = ({ markers }) => Object.values(markers).some(Boolean)
const SETTINGS = product({
  role: ROLES.map(roleOf),
  nodeId: [1],
  hasControllerRole: BOTH,
  clusterId: [null, 'A'],
  voterIds: [[], [1, 2]],
  controllers: LISTS[0].flatMap((voters) => LISTS[1].map((servers) => [...voters, ...servers])),
  isRehearsal: BOTH,
  zooKeeperError: [null, 'several brokers'],
  restoresInstance: BOTH,
})
const DIRECTORIES = product({
  logPath: ['/d/log'],
  isFormatted: BOTH,
  wasUsed: BOTH,
  markers: MARKERS,
  unmigrated: [null, { path: '/d', reason: 'is in ZooKeeper' }],
  hasSharedLog: BOTH,
  isRecovering: BOTH,
  format: FORMATS,
})
  .filter((one) => one.format === null || (one.isFormatted && !one.wasUsed))
  .filter((one) => (one.isFormatted || !one.wasUsed) && (one.wasUsed || !(isMarked(one) || one.hasSharedLog)))

function* nodes() {
  for (const settings of SETTINGS) for (const directories of DIRECTORIES) yield { settings, directories }
}

const OPENED = { path: '/d', clusterId: 'A' }
const openedOnEtcd = product({
  kind: [
    { isSingle: false, importId: null, hasBegunImport: false, markedFor: null },
    { isSingle: false, importId: null, hasBegunImport: false, markedFor: 'move' },
    { isSingle: true, importId: null, hasBegunImport: false, markedFor: null },
    { isSingle: true, importId: 'own', hasBegunImport: false, markedFor: null },
    { isSingle: true, importId: 'own', hasBegunImport: true, markedFor: null },
  ],
  seen: [
    { lastSource: null, copyEndOffset: null },
    { lastSource: 'one controller', copyEndOffset: 7 },
    { lastSource: 'other', copyEndOffset: 7 },
  ],
}).map(({ kind, seen }) => ({ ...OPENED, ...kind, ...seen }))

const LOST = { is: 'behind this node', loss: 'etcd has lost it' }
const HISTORIES = [{ is: 'current' }, { is: 'restorable' }, LOST, { is: 'behind another node', brokerId: 2 }]
const NO_TRACES = { survivorIds: [], offeringIds: [] }
const contents = [
  ...product({ survivorIds: [[], ['2']], offeringIds: [[], ['2']] }).map((one) => ({
    ...one,
    cluster: null,
    hasLog: false,
  })),
  { ...NO_TRACES, cluster: null, hasLog: true },
  ...product({ clusterId: ['A', 'B'], importedFrom: [undefined, 'own', 'move'] }).map((cluster) => ({
    ...NO_TRACES,
    cluster,
    hasLog: true,
  })),
]
const etcds = product({
  content: contents,
  idsWithMetadata: [null, [], [2]],
  move: [null, { id: 'move', isUnderWay: true, awaited: 'node 2' }, { id: 'other', isUnderWay: false, awaited: null }],
  isJustBack: BOTH,
  opened: [null, ...openedOnEtcd],
}).map(({ content, ...rest }) => ({ kind: 'etcd', name: 'etcd', prefix: '/p/', history: null, ...content, ...rest }))
const ownLogs = product({ kind: ['own log'], exists: BOTH, isSuperseded: BOTH })
const controllers = product({ kind: ['controllers'], clusterId: ['A', 'B'], opened: [null, OPENED] })

/** The stores that a node with this role can find. */
function storesOf({ home }) {
  if (home === 'own log') return ownLogs
  const matching = etcds.filter(({ idsWithMetadata }) => (idsWithMetadata === null) === (home === 'etcd'))
  return home === 'controllers' ? [...controllers, ...matching] : matching
}

const begins = (step) => step.action === 'create' || (step.action === 'import' && step.name !== 'restorable')
const serves = (step) => ['create', 'import', 'join'].includes(step.action)
const onEtcd = (holds) => (facts) => facts.store?.kind !== 'etcd' || holds(facts)

const INVARIANTS = {
  'a node only refuses, or takes the role of a voter, before it has asked the store': ({ store, step }) =>
    store !== null || ['read', 'refuse'].includes(step.action) || step.name === 'joins voters',
  'a single node with data never becomes a voter unasked': ({ directories, step }) =>
    step.name !== 'joins voters' || !directories.wasUsed || directories.markers.voters !== undefined,
  'a node that waits or refuses says why': ({ step }) =>
    !['wait', 'refuse'].includes(step.action) || /^(?!.*\b(undefined|null|false)\b)./.test(step.message),
  'a node that is only a broker begins no cluster': ({ settings, step }) =>
    !(settings.role.isBrokerOnly && begins(step)),
  'directories that ZooKeeper describes are refused': ({ directories, step }) =>
    directories.unmigrated === null || step.action === 'refuse' || step.name === 'joins voters',
  "a member's directories never serve alone": ({ directories, store, step }) =>
    !(store?.kind === 'own log' && isMarked(directories) && serves(step)),
  'directories that have been with etcd follow only voters': ({ directories, store, step }) =>
    !(store?.kind === 'controllers' && directories.markers.etcd && serves(step)),
  "a voter never imports one of several logs of Kafka's": ({ settings, directories, step }) =>
    !(settings.role.isVoter && directories.hasSharedLog && serves(step)),
  'no cluster is begun over one that exists': ({ store, step }) =>
    !(begins(step) && (store.exists || store.cluster || store.hasLog)),
  'a superseded log is not served': ({ store, step }) => !(store?.isSuperseded && serves(step)),
  'no directory serves in another cluster': ({ store, step }) => {
    const theirs = store?.clusterId ?? store?.cluster?.clusterId
    return !(serves(step) && store?.opened && theirs !== undefined && theirs !== store.opened.clusterId)
  },
  'an empty directory takes no other id than the one that is set': ({ settings, store, step }) =>
    !(step.action === 'join' && store?.opened === null && settings.clusterId !== null) ||
    settings.clusterId === (store.clusterId ?? store.cluster.clusterId),
  'nothing is begun beside the traces of a cluster, except by the restore of an instance': onEtcd(
    ({ settings, store, step }) =>
      !begins(step) ||
      settings.restoresInstance ||
      !(store.survivorIds.length || store.offeringIds.length || store.move?.isUnderWay || store.isJustBack),
  ),
  'no empty cluster is created if this node or a voter has metadata': onEtcd(
    ({ store, step }) => step.action !== 'create' || !(store.opened?.importId || store.idsWithMetadata?.length),
  ),
  "a member's directories begin no cluster": onEtcd(
    ({ directories, store, step }) => !(begins(step) && directories.markers.etcd && store.opened?.isSingle === false),
  ),
  "a single node's log is given up only if the cluster began with it": onEtcd(
    ({ store, step }) =>
      !(step.action === 'join' && store.opened?.importId) || store.cluster.importedFrom === store.opened.importId,
  ),
  'a marked node does nothing but its move': onEtcd(({ store, step }) => !store.opened?.markedFor || !serves(step)),
  'open directories join only a log that is current': onEtcd(
    ({ store, step }) => !(step.action === 'join' && store.opened !== null) || store.history.is === 'current',
  ),
  'a member whose cluster is current joins it': onEtcd(({ directories, store, step }) => {
    const isMember = directories.markers.etcd && store.opened?.isSingle === false && !store.opened.markedFor
    const isCurrent = store.cluster?.clusterId === 'A' && [undefined, 'current'].includes(store.history?.is)
    return !(isMember && isCurrent) || ['read', 'join'].includes(step.action)
  }),
  'a voter does not end for lost metadata, because its member would end with it': onEtcd(
    ({ store, step }) => !(store.idsWithMetadata !== null && store.history !== null && step.action === 'refuse'),
  ),
  'the rule asks for the history only once': ({ store, step }) => !(step.action === 'read' && store?.history),
  'a new directory begins no cluster of its own if anything names another node, or cannot be read': (facts) => {
    const { settings, directories, store, step } = facts
    const isExempt = directories.wasUsed || directories.isRecovering || settings.isRehearsal
    if (store?.kind !== 'own log' || !serves(step) || isExempt) return true
    const { voterIds = [], isDynamic = false } = directories.format ?? {}
    const isToJoin =
      isDynamic && voterIds.length === 0 && !settings.controllers.some((one) => /voters/.test(one.property))
    return settings.controllers.every(({ is }) => is === 'this node') && voterIds.every((id) => id === 1) && !isToJoin
  },
  'a new single node that names only itself starts': ({ settings, directories, store, step }) => {
    const isSingle = settings.role.home === 'own log' && settings.controllers.every(({ is }) => is === 'this node')
    const isNew = !directories.wasUsed && (directories.format?.voterIds.join() ?? '1') === '1'
    const hasOtherFault = settings.zooKeeperError !== null || directories.unmigrated !== null || store?.isSuperseded
    return !(isSingle && isNew) || hasOtherFault || (step.action !== 'refuse' && step.name !== 'joins voters')
  },
  'a single node with data starts': ({ settings, directories, store, step }) => {
    const isSingle = settings.role.home === 'own log' && directories.wasUsed && !isMarked(directories)
    if (isSingle && directories.hasSharedLog) return step.action === 'refuse'
    return !(isSingle && directories.unmigrated === null && !store?.isSuperseded) || step.action !== 'refuse'
  },
}

t.test('the invariants hold for every combination of settings, directories and store', async (t) => {
  const invariants = Object.entries(INVARIANTS)
  const violations = new Map()
  const reached = new Set()
  const check = (node, store) => {
    const step = decideStart(node, store)
    const facts = { settings: node.settings, directories: node.directories, store, step }
    for (const [name, holds] of invariants) if (!holds(facts) && !violations.has(name)) violations.set(name, facts)
    reached.add(step.name)
    return step
  }
  const asked = new Set()
  for (const node of nodes()) {
    if (check(node, null).action !== 'read') continue
    // The facts that only the first question uses would multiply the combinations for etcd beyond a test's time.
    const { role, clusterId, restoresInstance } = node.settings
    const { wasUsed, markers } = node.directories
    const key = [role.home, role.isFurtherCore, clusterId, restoresInstance, wasUsed, MARKERS.indexOf(markers)].join()
    if (role.home !== 'own log' && asked.has(key)) continue
    asked.add(key)
    for (const store of storesOf(role)) {
      if (check(node, store).action !== 'read') continue
      // An etcd without the cluster is never current.
      const histories = store.cluster === null ? [{ is: 'restorable' }, LOST] : HISTORIES
      for (const history of histories) check(node, { ...store, history })
    }
  }
  for (const [name] of invariants) t.equal(violations.get(name), undefined, name)
  const names = Object.values(CASES).flatMap((cases) => cases.map(({ name }) => name))
  t.strictSame(
    names.filter((name) => !reached.has(name)),
    [],
    'every case is reached',
  )
  t.equal(new Set(names).size, names.length, 'no two cases have one name')
})
