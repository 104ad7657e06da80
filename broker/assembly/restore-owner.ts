// Decides which node runs a restore. Until its state has a second copy, a restore is on one node, the restorer, and has
// acknowledged nothing (`stateOnOneNode`). No other node completes its start meanwhile. So if the restorer is lost,
// another node takes all partitions, and repeats the restore's steps as if it had been the first.
//
//   the restorer writes the state   the others stay unregistered, and start again every few seconds
//   the restorer serves             the others register, copy the state, and only then start their remaining parts

import { sleep } from '../../host/scheduling/sleep.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { Controller } from '../controller/controller.ts'
import { isInOnlineDirectory } from '../controller/decision.ts'
import { partitionsOf } from '../controller/partitions/partition-change.ts'
import type { BrokerImage, MetadataImage } from '../metadata/image.ts'
import { RestoreError, restoreProgress, stateOnOneNode } from '../metadata/restore-progress.ts'
import type { Restored } from '../tiering/restore/restore.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'
import { writesRestore } from './tiering.ts'
import { until } from './until.ts'

/** Long enough for the restorer to regain the controller's role from the nodes that wait. */
const PAUSE_MS = 5000
const CATCH_UP_MS = 30_000
const SUPERSEDED = 'the restore begins again, because a node or a disk is lost'

/** A process has one, which keeps its state while the node's parts stop and start again. */
export class RestoreOwnership {
  /** What this node has read from the bucket for the restore's first step. */
  restored: Restored | null = null
  /** The present start cannot go on, and whatever error it ends with is a consequence of that. */
  isSuperseded = false
  /** A voter pauses at its next start instead of before it, because the other voters need its listener. */
  owesPause = false
  /** Since when, on the monotonic clock, the restorer's process with this broker epoch has been found absent. */
  #absence: { readonly epoch: bigint; readonly sinceMs: number } | null = null

  /**
   * Stops following the metadata when the restore begins again, so that no part acts on the new state with what it has
   * read of the old one. A node that was cut off meanwhile finds itself unregistered. A node with a failed disk stops
   * too, because only a start can take the restore over. Resolves to the reason.
   */
  watch({ nodeId }: NodeSetup, { directories }: LogStorage, { metadata, lifecycle }: ControlPlane): Promise<Error> {
    const failure = Promise.withResolvers<Error>()
    const isRegistered = ({ brokers }: MetadataImage) => brokers.get(nodeId)?.epoch === lifecycle.brokerEpoch
    const isSupersededBy = (next: MetadataImage): boolean => {
      const isServed = stateOnOneNode(metadata.image) !== null
      if (!isServed && restoreProgress(metadata.image) === null) return false
      if (isServed && restoreProgress(next) !== null) return true
      return (isRegistered(metadata.image) && !isRegistered(next)) || directories.some(({ isOffline }) => isOffline)
    }
    const { veto } = metadata
    metadata.veto = (next) => {
      if (!isSupersededBy(next)) return veto(next)
      this.isSuperseded = true
      failure.resolve(new RestoreError(`${SUPERSEDED}; start this node again`))
      return SUPERSEDED
    }
    return failure.promise
  }

  /** Resolves to this node's controller if this node is to write the restore's internal topics, and else to null. */
  async claim(node: NodeSetup, control: ControlPlane): Promise<Controller | null> {
    const { metadata, channel, activeController } = control
    const restorer = () =>
      metadata.image.brokers.get(metadata.image.topics.partition(CATALOG_TOPIC, 0)?.replicas[0] ?? -1)
    const isSettled = () =>
      restorer()?.id !== node.nodeId || activeController() !== null || metadata.haltReason !== null
    await until(node, "the controller's role", isSettled)
    const controller = activeController()
    if (controller !== null && !(await metadata.catchUp(CATCH_UP_MS))) return null
    const last = restorer()
    const isVacant = !last || last.id === node.nodeId || this.#isOverdue(node, last, channel.controllerId !== last.id)
    return isVacant && writesRestore(node, control) && hasBucket(node) ? controller : null
  }

  /** Unregisters the other nodes. Resolves to false if this one gets partitions, whose logs its next start opens. */
  async standAlone(node: NodeSetup, { metadata }: ControlPlane, controller: Controller): Promise<boolean> {
    const hasTakenOver = await controller.takeOverRestore(node.nodeId)
    if (hasTakenOver) node.host.logger.warn('restore: this node takes over the partitions of a lost node or disk')
    const others = [...controller.image.brokers.values()].filter(({ id }) => id !== node.nodeId)
    for (const { id } of others) await controller.send('UnregisterBroker', { brokerId: id })
    return (await metadata.catchUp(CATCH_UP_MS)) && !hasTakenOver
  }

  /** Once the node is unfenced. Resolves to false if it has to start again, because the state was lost. */
  async awaitCopies(node: NodeSetup, { metadata, activeController }: ControlPlane): Promise<boolean> {
    const outcome = (): 'go on' | 'start again' | Controller | null => {
      const { image } = metadata
      const state = stateOnOneNode(image)
      if (metadata.haltReason !== null) return 'start again'
      if (state === null) return 'go on'
      const restorer = image.brokers.get(state.brokerId)
      const isLost = restorer === undefined || hasLostLog(image, restorer)
      if (!isLost && nodeOf(restorer.id) === nodeOf(node.nodeId)) return 'go on'
      return (isLost || this.#isOverdue(node, restorer, restorer.fenced)) && hasBucket(node) ? activeController() : null
    }
    const result = outcome() ?? (await until(node, "a second copy of the restore's internal topics", outcome))
    if (typeof result !== 'string') await result.takeOverRestore(node.nodeId)
    return result === 'go on'
  }

  #isOverdue({ host, config }: NodeSetup, { epoch }: BrokerImage, isAbsent: boolean): boolean {
    const nowMs = host.clock.monotonic()
    if (!isAbsent || this.#absence?.epoch !== epoch) this.#absence = isAbsent ? { epoch, sinceMs: nowMs } : null
    return this.#absence !== null && nowMs - this.#absence.sinceMs >= config.get('milena.auto.balance.delay.ms')
  }
}

/** To be called once the node's parts have stopped, so that it does not keep the controller's role. */
export function pauseForRestorer({ host, startup }: NodeSetup): Promise<void> {
  host.logger.info('restore: another node has begun it, and this one waits until that node is ready')
  return startup.wait('the restore', () => null, sleep(host.timers, PAUSE_MS))
}

const hasBucket = ({ config }: NodeSetup): boolean => config.get('remote.log.storage.system.enable')

const hasLostLog = (image: MetadataImage, broker: BrokerImage): boolean =>
  [...partitionsOf(image)].some(({ partition }) => !isInOnlineDirectory(broker, partition))
