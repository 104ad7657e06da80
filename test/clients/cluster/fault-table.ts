// The faults of faults.ts. The runner heals each one afterwards: it removes cuts, and starts or resumes every process.

import { rmSync } from 'node:fs'
import type { PrivateNetwork } from './network.ts'
import type { MilenaNode, Server } from './servers.ts'

export interface Scene {
  readonly network: PrivateNetwork
  /** The victim, and the two other nodes. */
  readonly nodes: readonly [MilenaNode, MilenaNode, MilenaNode]
  /** The etcd member in the zone of each of `nodes`. */
  readonly members: readonly [Server, Server, Server]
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

function isolateZone({ network, nodes: [node, ...nodes], members: [member, ...members] }: Scene) {
  return network.cut(machines(node, member), machines(...nodes, ...members))
}

/** The short run takes the first ones. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  'kill -9 of the controller': { victim: 'controller', isSurvivable: true, inject: ({ nodes }) => nodes[0].kill() },
  'SIGSTOP of a broker': { victim: 'broker', isSurvivable: true, inject: ({ nodes }) => nodes[0].suspend() },
  "the controller's zone is cut off": { victim: 'controller', isSurvivable: true, inject: isolateZone },
  'kill -9 of all nodes and all of etcd': {
    isSurvivable: false,
    inject: ({ nodes, members }) => killAll(...nodes, ...members),
  },
  'a clean stop': { isSurvivable: true, inject: ({ nodes }) => nodes[0].kill('SIGTERM') },
  'kill -9 of a broker': { victim: 'broker', isSurvivable: true, inject: ({ nodes }) => nodes[0].kill() },
  'SIGSTOP of the controller': { victim: 'controller', isSurvivable: true, inject: ({ nodes }) => nodes[0].suspend() },
  "a broker's zone is cut off": { victim: 'broker', isSurvivable: true, inject: isolateZone },
  'kill -9 of a zone': { isSurvivable: true, inject: ({ nodes, members }) => killAll(nodes[0], members[0]) },
  'a wiped disk': {
    isSurvivable: true,
    inject: async ({ nodes: [node] }) => {
      await node.kill()
      rmSync(node.directory, { recursive: true })
    },
  },
  'the controller is cut off from etcd': {
    victim: 'controller',
    isSurvivable: true,
    inject: ({ network, nodes, members }) => network.cut(machines(nodes[0]), machines(...members)),
  },
  'kill -9 of all of etcd': { isSurvivable: true, inject: ({ members }) => killAll(...members) },
  'SIGSTOP of an etcd member': { isSurvivable: true, inject: ({ members }) => members[0].suspend() },
  'SIGSTOP of all of etcd': { isSurvivable: true, inject: ({ members }) => suspendAll(members) },
  'kill -9 of two nodes': { isSurvivable: false, inject: ({ nodes }) => killAll(nodes[0], nodes[1]) },
  'kill -9 of all nodes': { isSurvivable: false, inject: ({ nodes }) => killAll(...nodes) },
  'SIGSTOP of all nodes': { isSurvivable: false, inject: ({ nodes }) => suspendAll(nodes) },
  'a node is cut off from the other nodes': {
    isSurvivable: false,
    inject: ({ network, nodes: [node, ...others] }) => network.cut(machines(node), machines(...others)),
  },
  'two nodes are cut off from each other': {
    isSurvivable: false,
    inject: ({ network, nodes }) => network.cut(machines(nodes[0]), machines(nodes[1])),
  },
  "a node's packets are lost, but it receives": {
    isSurvivable: false,
    inject: ({ network, nodes: [node, ...others], members }) =>
      network.cutOneWay(machines(node), machines(...others, ...members)),
  },
  'every zone is cut off': {
    isSurvivable: false,
    inject: async (scene) => {
      await isolateZone(scene)
      const { network, nodes, members } = scene
      await network.cut(machines(nodes[1], members[1]), machines(nodes[2], members[2]))
    },
  },
}
