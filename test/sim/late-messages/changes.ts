// The ways in which the subject's leader changes while a message is held.

import { NO_LEADER } from '../../../broker/controller/partitions/partition-change.ts'
import { DEFAULT_TIMEOUT_MS } from '../../../client/connection/peer-client.ts'
import { FOLLOWER, OLD_LEADER, type ScriptedCluster, SUCCESSOR } from './scripted-cluster.ts'
import type { Message } from './traffic.ts'

interface Clients {
  /** Lets the leader of the moment serve clients. */
  work(): Promise<void>
  /** Starts a client that knows only the old leader. */
  probe(): void
}

/** The returned function ends what has to outlast the delivery. */
type Change = (cluster: ScriptedCluster, clients: Clients) => Promise<(() => void) | undefined>

/** Enough for a follower to copy records, or to truncate its log to a new leader's. */
const FETCH_MS = 50
const REPEAT_MS = 500

const involves = (nodeId: number, { from, to }: Message) => from === nodeId || to === nodeId

export const CHANGES = {
  /** The leader stays, and the message is held until its request has timed out and has been repeated. */
  async timedOut(cluster) {
    await cluster.sleep(DEFAULT_TIMEOUT_MS + REPEAT_MS)
  },

  async moved(cluster) {
    await cluster.elect(SUCCESSOR)
  },

  async movedBack(cluster, { work }) {
    await cluster.elect(SUCCESSOR)
    await work()
    await cluster.elect(OLD_LEADER)
  },

  /**
   * The old leader takes further requests, which a follower copies and then truncates. The successor dies at once. The
   * old leader learns of both elections together, so it never stops leading.
   */
  async bounced(cluster, { probe }) {
    const holdMetadata = (id: number) =>
      cluster.traffic.hold((one) => one.kind === 'MetadataFetch' && involves(id, one))
    const [release, releaseFollower] = [holdMetadata(OLD_LEADER), holdMetadata(FOLLOWER)]
    await cluster.elect(SUCCESSOR)
    probe()
    await cluster.sleep(FETCH_MS)
    releaseFollower()
    await cluster.sleep(FETCH_MS)
    // A slow hand-over outlasts the sessions of the two nodes without metadata. The follower may then have to catch up
    // before anybody can succeed the successor.
    await cluster.until('the follower can be elected', () => {
      const { isr, eligibleLeaderReplicas } = cluster.partitionOf(cluster.subject)
      return [...isr, ...eligibleLeaderReplicas].includes(FOLLOWER)
    })
    cluster.takeDown(SUCCESSOR, 'kill')
    await replaced(cluster, SUCCESSOR)
    release()
    await restart(cluster, SUCCESSOR)
  },

  /** The old leader is cut off from the controller alone, and still believes that it leads when the message comes. */
  unaware: depose,

  async unawareBack(cluster, { work }) {
    const heal = await depose(cluster)
    await work()
    heal()
    await cluster.elect(OLD_LEADER)
  },

  async restarted(cluster, { work }) {
    cluster.takeDown(OLD_LEADER, 'crash')
    await replaced(cluster, OLD_LEADER)
    await work()
    await restart(cluster, OLD_LEADER)
    await cluster.elect(OLD_LEADER)
  },

  /** A follower comes back with an empty disk, and copies nothing until the message has come. */
  async followerWiped(cluster) {
    cluster.wipe(FOLLOWER)
    const release = cluster.traffic.hold((one) => one.kind === 'Fetch' && involves(FOLLOWER, one))
    await restart(cluster, FOLLOWER)
    return release
  },
} satisfies Record<string, Change>

export type ChangeName = keyof typeof CHANGES

export const LEADER_CHANGES: ChangeName[] = ['moved', 'movedBack', 'bounced', 'unaware', 'unawareBack', 'restarted']

async function depose(cluster: ScriptedCluster): Promise<() => void> {
  cluster.note('the leader is cut off from the controller')
  const heal = cluster.traffic.hold((one) => one.isWithController && involves(OLD_LEADER, one))
  await replaced(cluster, OLD_LEADER)
  return heal
}

function replaced(cluster: ScriptedCluster, nodeId: number): Promise<boolean> {
  const isReplaced = () => ![nodeId, NO_LEADER].includes(cluster.partitionOf(cluster.subject).leader)
  return cluster.until(`node ${nodeId} is replaced`, isReplaced)
}

function restart(cluster: ScriptedCluster, nodeId: number): Promise<boolean> {
  cluster.beginStart(nodeId)
  return cluster.until(`node ${nodeId} runs`, () => cluster.stateOf(nodeId) === 'running')
}
