// The faults of faults.ts. The runner heals each one afterwards: it removes cuts, frees disks, and starts or resumes
// every process.

import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../harness/until.ts'
import { sleep } from '../harness.ts'
import type { PrivateNetwork } from './network.ts'
import { type MilenaNode, type Server, untilInSync } from './servers.ts'
import type { SmallDisks } from './small-disks.ts'

export interface Scene {
  readonly network: PrivateNetwork
  readonly disks: SmallDisks
  /** The victim, and the two other nodes. */
  readonly nodes: readonly [MilenaNode, MilenaNode, MilenaNode]
}

export interface Fault {
  /** By default a random node. */
  readonly victim?: 'controller' | 'broker'
  /** Writes must go on while the fault lasts. Such a fault begins with all replicas in sync. */
  readonly isSurvivable: boolean
  readonly inject: (scene: Scene) => unknown
}

const machines = (...servers: readonly Server[]) => servers.map(({ machine }) => machine)
const killAll = (...servers: readonly Server[]) => Promise.all(servers.map((server) => server.kill()))

function suspendAll(servers: readonly Server[]): void {
  for (const server of servers) server.suspend()
}

function signalMembers(voters: readonly Server[], signal: NodeJS.Signals): void {
  for (const voter of voters) voter.signalMember(signal)
}

function isolateZone({ network, nodes: [node, ...others] }: Scene) {
  return network.cut(machines(node), machines(...others))
}

function untilLeading(node: MilenaNode) {
  return eventually(`${node.name} leads partitions`, async () => ((await node.metrics()).get('leadercount') ?? 0) > 0)
}

async function fillDisk({ disks, nodes }: Scene): Promise<void> {
  const [node] = nodes
  await disks.provide(node)
  await untilInSync(nodes)
  await untilLeading(node)
  await disks.fill(node)
  await eventually(`${node.name} reports its full disk`, async () => !(await node.isReady()))
}

async function cutFromFollowers(scene: Scene): Promise<void> {
  await untilLeading(scene.nodes[0])
  await isolateZone(scene)
}

/** The producers must retry batches that the next leader already has. */
async function loseResponses({ network, nodes: [node] }: Scene): Promise<void> {
  await untilLeading(node)
  await network.mute(node.machine)
  await sleep(300)
  await node.kill()
}

/** The short run takes the first ones. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  'kill -9 of the controller': { victim: 'controller', isSurvivable: true, inject: ({ nodes }) => nodes[0].kill() },
  'SIGSTOP of a broker': { victim: 'broker', isSurvivable: true, inject: ({ nodes }) => nodes[0].suspend() },
  "the controller's zone is cut off": { victim: 'controller', isSurvivable: true, inject: isolateZone },
  'kill -9 of all nodes': { isSurvivable: false, inject: ({ nodes }) => killAll(...nodes) },
  'a clean stop': { isSurvivable: true, inject: ({ nodes }) => nodes[0].kill('SIGTERM') },
  "a leader's last responses are lost": { victim: 'broker', isSurvivable: true, inject: loseResponses },
  "a leader's disk is full": { isSurvivable: true, inject: fillDisk },
  'a leader is cut off from its followers': { isSurvivable: true, inject: cutFromFollowers },
  'kill -9 of a broker': { victim: 'broker', isSurvivable: true, inject: ({ nodes }) => nodes[0].kill() },
  'SIGSTOP of the controller': { victim: 'controller', isSurvivable: true, inject: ({ nodes }) => nodes[0].suspend() },
  "a broker's zone is cut off": { victim: 'broker', isSurvivable: true, inject: isolateZone },
  'a wiped disk': {
    isSurvivable: true,
    inject: async ({ nodes: [node] }) => {
      await node.kill()
      for (const name of readdirSync(node.directory)) rmSync(join(node.directory, name), { recursive: true })
    },
  },
  "SIGSTOP of the controller's machine": {
    victim: 'controller',
    isSurvivable: true,
    inject: ({ nodes: [node] }) => {
      node.suspend()
      node.signalMember('SIGSTOP')
    },
  },
  'kill -9 of all etcd members': { isSurvivable: true, inject: ({ nodes }) => signalMembers(nodes, 'SIGKILL') },
  'SIGSTOP of an etcd member': { isSurvivable: true, inject: ({ nodes }) => nodes[0].signalMember('SIGSTOP') },
  'SIGSTOP of all etcd members': { isSurvivable: true, inject: ({ nodes }) => signalMembers(nodes, 'SIGSTOP') },
  'kill -9 of two nodes': { isSurvivable: false, inject: ({ nodes }) => killAll(nodes[0], nodes[1]) },
  'SIGSTOP of all nodes': { isSurvivable: false, inject: ({ nodes }) => suspendAll(nodes) },
  'two nodes are cut off from each other': {
    isSurvivable: true,
    inject: ({ network, nodes }) => network.cut(machines(nodes[0]), machines(nodes[1])),
  },
  "a node's packets are lost, but it receives": {
    isSurvivable: false,
    inject: ({ network, nodes: [node, ...others] }) => network.cutOneWay(machines(node), machines(...others)),
  },
  'every zone is cut off': {
    isSurvivable: false,
    inject: async (scene) => {
      await isolateZone(scene)
      await scene.network.cut(machines(scene.nodes[1]), machines(scene.nodes[2]))
    },
  },
}

const ON_BROKER = { victim: 'broker' } as const
/** Nothing fails over while the only controller is away, and it has the only copy of the metadata. */
const ON_CONTROLLER = { victim: 'controller', isSurvivable: false } as const

const ONE_CONTROLLER_CHANGES: Readonly<Record<string, Partial<Fault>>> = {
  'SIGSTOP of a broker': {},
  'kill -9 of the controller': ON_CONTROLLER,
  "a broker's zone is cut off": {},
  'kill -9 of all nodes': {},
  "a leader's last responses are lost": {},
  "a leader's disk is full": ON_BROKER,
  'a leader is cut off from its followers': ON_BROKER,
  'kill -9 of a broker': {},
  'SIGSTOP of the controller': ON_CONTROLLER,
  "the controller's zone is cut off": ON_CONTROLLER,
  'a clean stop': { isSurvivable: false },
  'a wiped disk': ON_BROKER,
  'kill -9 of two nodes': {},
  'SIGSTOP of all nodes': {},
  'two nodes are cut off from each other': {},
  "a node's packets are lost, but it receives": {},
  'every zone is cut off': {},
}

/** The faults of a cluster with one controller. */
export const ONE_CONTROLLER_FAULTS: Readonly<Record<string, Fault>> = Object.fromEntries(
  Object.entries(ONE_CONTROLLER_CHANGES).map(([name, changes]) => [name, { ...FAULTS[name]!, ...changes }]),
)
