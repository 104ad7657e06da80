// Notices the events of a running cluster at which a power failure is most likely to do harm. Those of a log show in
// its disk calls, and those of a reassignment in the controller's commits.

import { isReassigning } from '../../../broker/controller/balance/assignments.ts'
import { Controller } from '../../../broker/controller/controller.ts'
import { sameList } from '../../../broker/controller/partitions/partition-change.ts'
import type { MetadataImage, PartitionImage } from '../../../broker/metadata/image.ts'
import type { SimulatedDisk } from '../../../host/simulated/disk.ts'
import type { DiskOperation } from '../../../host/simulated/disk-options.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

export type EventKind =
  'roll' | 'swap' | 'truncation' | 'moveStart' | 'isrChange' | 'moveChange' | 'moveCancellation' | 'moveCompletion'

export interface ClusterEvent {
  readonly kind: EventKind
  /** The node on whose disk it has happened; null for a change of the metadata. */
  readonly nodeId: number | null
}

const FILE_OF_LOG = /^(\/data\/[^/]+-\d+)\/(\d{20}\..*)$/

/** A broker does not expose its controller, so each one is found at its first request. Runs do not overlap. */
let onController: (controller: Controller) => void = () => {}
const { send } = Controller.prototype
Controller.prototype.send = function (...request) {
  onController(this)
  return send.apply(this, request)
}

/** Follows the partition 0 of one topic. */
export class Events {
  listener: (event: ClusterEvent) => void = () => {}
  /** As a controller has last committed it. */
  state!: PartitionImage
  readonly #cluster: FaultyCluster
  readonly #topic: string
  readonly #controllers = new WeakSet<Controller>()

  constructor(cluster: FaultyCluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
    onController = (controller) => this.#follow(controller)
    for (const nodeId of cluster.nodeIds) {
      const { disk } = cluster.node(nodeId)
      disk.fault = (operation, path) => {
        const kind = path.startsWith(`/data/${topic}-0/`) ? kindOfCall(disk, operation, path) : null
        if (kind !== null) this.listener({ kind, nodeId })
        return null
      }
    }
  }

  #follow(controller: Controller): void {
    if (this.#controllers.has(controller)) return
    this.#controllers.add(controller)
    this.#take(controller.image)
    controller.onCommit(() => this.#take(controller.image))
  }

  #take({ topics, brokers }: MetadataImage): void {
    const [before, after] = [this.state, topics.partition(this.#topic, 0)]
    // The source of a mirror has a topic of the same name, and other node ids.
    if (after === undefined || after === before || !this.#cluster.nodeIds.some((id) => brokers.has(id))) return
    this.state = after
    if (before === undefined) return
    for (const kind of kindsOfChange(before, after)) this.listener({ kind, nodeId: null })
  }
}

/** The call has yet to take effect. */
function kindOfCall(disk: SimulatedDisk, operation: DiskOperation, path: string): EventKind | null {
  const [, folder, name] = FILE_OF_LOG.exec(path) ?? []
  if (name === undefined) return null
  if (operation === 'rename' && /\.log\.(cleaned|swap)$/.test(name)) return 'swap'
  if (!name.endsWith('.log')) return null
  const names = disk.names(folder!)
  if (!names.includes(name)) return operation === 'open' && names.some((one) => one.endsWith('.log')) ? 'roll' : null
  return (operation === 'truncate' || operation === 'remove') && disk.file(path).size > 0 ? 'truncation' : null
}

function* kindsOfChange(before: PartitionImage, after: PartitionImage): Generator<EventKind> {
  if (!sameList(before.isr, after.isr)) yield 'isrChange'
  const isSame = (name: 'replicas' | 'addingReplicas' | 'removingReplicas') => sameList(before[name], after[name])
  if (isSame('replicas') && isSame('addingReplicas') && isSame('removingReplicas')) return
  const stays = (id: number) => after.replicas.includes(id) && !after.removingReplicas.includes(id)
  if (!isReassigning(before)) yield 'moveStart'
  else if (before.removingReplicas.length > 0 && before.removingReplicas.every(stays)) yield 'moveCancellation'
  else yield isReassigning(after) ? 'moveChange' : 'moveCompletion'
}
