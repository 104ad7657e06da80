// What an operator does beside the faults. A command is sent once, and a fault may keep it from taking effect.

import { callBackups } from '../../../client/admin/backups.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { ClientError } from '../../../client/errors.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { preferredElection, reassignment, shuffled, type Target } from '../cluster/faults.ts'
import { SEVERAL_DISKS } from '../cluster/stored-logs.ts'
import type { Feature } from './features.ts'
import { isInlet, isInternal } from './topics.ts'

const TIMEOUT_MS = 4000
export const SCRATCH = 'scratch'

type Command = (target: Target) => unknown

function command(send: (client: WireClient, target: Target) => Promise<unknown>): Command {
  return (target) => {
    const { cluster, random } = target
    const bootstrap = shuffled(cluster.bootstrap, random)
    const client = new WireClient(cluster.clientHost, { bootstrap, timeoutMs: TIMEOUT_MS })
    const sent = send(client, target).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error
      cluster.note(`a command fails: ${error.message}`)
    })
    cluster.watch(sent.finally(() => client.close()))
  }
}

const moveBetweenDisks = command((client, { cluster, random, partitions }) => {
  const chosen = partitions.filter(() => random.chance(0.6))
  const topics = Array.from(
    Map.groupBy(chosen, ({ topic }) => topic),
    ([name, own]) => ({ name, partitions: own.map(({ partition }) => partition) }),
  )
  const dirs = [{ path: random.pick(SEVERAL_DISKS), topics }]
  return client.toBroker(random.pick(cluster.nodeIds), 'AlterReplicaLogDirs', { dirs })
})

const rotateKey = command((client, { random, partitions }) => {
  const { topic } = random.pick(partitions.filter((one) => !isInternal(one.topic) && !isInlet(one.topic)))
  return alterConfigs(client, topicResource(topic), { 'milena.encryption.key.version': String(random.between(2, 3)) })
})

const createAndDelete = command(async (client, { cluster, random }) => {
  await createTopic(client, { name: SCRATCH })
  await sleep(cluster.clientHost.timers, 2000 * random.fraction())
  await deleteTopic(client, SCRATCH)
})

export const COMMANDS: Readonly<Record<string, readonly [needs: Feature | null, Command]>> = {
  reassignment: [null, reassignment],
  preferredElection: [null, preferredElection],
  createAndDelete: [null, createAndDelete],
  moveBetweenDisks: ['severalDisks', moveBetweenDisks],
  rotateKey: ['encryption', rotateKey],
  takeBackup: ['backups', command((client) => callBackups(client, 'take'))],
}
