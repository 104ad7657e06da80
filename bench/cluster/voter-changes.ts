// Measures the changes of a dynamic quorum for voters.ts, under the load of the failover cases.

import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { reservePorts } from '../../test/clients/brokers.ts'
import { milenaCommand } from '../../test/clients/built.ts'
import { loopback } from '../../test/clients/cluster/network.ts'
import { Server } from '../../test/clients/cluster/servers.ts'
import { run } from '../../test/clients/harness.ts'
import { eventually, until } from '../../test/harness/until.ts'
import { longestGap, settle } from './cases.ts'
import { NODE_IDS, type ThreeNodes } from './three-nodes.ts'

const PARTITION_COUNT = 5000
/** Of the fourth voter, which is only a controller. */
const ADDED_ID = 3
const VOTES = 'this voter has copied the metadata, and votes'

export interface Changes {
  /** The longest pause of writes during each change. */
  readonly addPauseSeconds: readonly number[]
  readonly removePauseSeconds: readonly number[]
  readonly replacePauseSeconds: readonly number[]
  /** From the start of an empty replacement until it votes, if the old address refuses and if it is silent. */
  readonly voteSeconds: readonly [refusing: number, silent: number]
}

const milena = () => milenaCommand(join(import.meta.dirname, '..', '..'))

/** Each of the first voters is removed and added again, so they include the controller and the leader of etcd. */
export async function measureChanges(cluster: ThreeNodes): Promise<Changes> {
  const voters = (...words: (string | number)[]) =>
    run(process.execPath, [
      ...milena(),
      '--bootstrap',
      cluster.addresses.join(),
      'cluster',
      'voters',
      ...words.map(String),
    ])
  const pauseOf = (action: string, id: number) => longestGap(cluster, [], () => voters(action, id, '--yes'))
  await cluster.start()
  await cluster.createTopic('many', PARTITION_COUNT)
  await (await emptyNode(cluster, ADDED_ID)).start()
  await eventually('it observes', async () => /observer/.test(await voters()))
  await settle(cluster)
  const addPauseSeconds = [await pauseOf('add', ADDED_ID)]
  const removePauseSeconds: number[] = []
  for (const id of NODE_IDS) {
    removePauseSeconds.push(await pauseOf('remove', id))
    addPauseSeconds.push(await pauseOf('add', id))
  }
  removePauseSeconds.push(await pauseOf('remove', ADDED_ID))
  await cluster.nodes[ADDED_ID]!.kill()
  const [silent, refusing] = [await replace(cluster, 1, true), await replace(cluster, 2, false)]
  return {
    addPauseSeconds,
    removePauseSeconds,
    replacePauseSeconds: [refusing.pauseSeconds, silent.pauseSeconds],
    voteSeconds: [refusing.voteSeconds, silent.voteSeconds],
  }
}

/** The pause is that from the start of the replacement until all its replicas are in sync, without that of the kill. */
async function replace(cluster: ThreeNodes, id: number, isSilent: boolean) {
  let endSilence = () => {}
  let voteSeconds = Number.NaN
  const kill = async () => {
    await cluster.nodes[id]!.kill()
    if (isSilent) endSilence = await listenSilently(cluster.controllerPort(id))
  }
  const startEmpty = async () => {
    const node = await emptyNode(cluster, id)
    const startedAt = performance.now()
    await node.start()
    const votes = () => existsSync(node.logPath) && readFileSync(node.logPath, 'utf8').includes(VOTES)
    await until('the replacement votes', votes, { pollMs: 20 })
    voteSeconds = (performance.now() - startedAt) / 1000
    await cluster.start()
  }
  try {
    return { pauseSeconds: await longestGap(cluster, [], startEmpty, kill), voteSeconds }
  } finally {
    endSilence()
  }
}

/** Its controller listener has a new port, and its bootstrap servers are the first three addresses. */
async function emptyNode(cluster: ThreeNodes, id: number): Promise<Server> {
  const name = `empty${id}`
  const isBroker = NODE_IDS.includes(id)
  const controller = `CONTROLLER://127.0.0.1:${await reservePorts(1)}`
  const properties = [
    `node.id=${id}`,
    `process.roles=${isBroker ? 'broker,' : ''}controller`,
    `listeners=${isBroker ? `PLAINTEXT://${cluster.addresses[id]},` : ''}${controller}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    `controller.quorum.bootstrap.servers=${NODE_IDS.map((one) => `127.0.0.1:${cluster.controllerPort(one)}`)}`,
  ]
  const command = [process.execPath, ...milena(), 'serve', '--data', join(cluster.root, name), ...properties]
  cluster.nodes[id] = new Server({ name, root: cluster.root, machine: loopback, command, readyLine: null })
  return cluster.nodes[id]
}

/** Stands for a machine without power: a caller waits for its time-out. Resolves to the function that ends this. */
async function listenSilently(port: number): Promise<() => void> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => sockets.add(socket.on('error', () => socket.destroy())))
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}
