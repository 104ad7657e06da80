// Turns a queue's priorities on, and finds the partitions of its messages. protocol/priorities.ts has the layout.

import { awaitsUpgrade } from '../../broker/api/service-port.ts'
import type { TopicImage } from '../../broker/metadata/image.ts'
import { partitionOfKey } from '../../client/records/partitioner.ts'
import { isPriority, PRIORITIES, type Priority, partitionFor } from '../../protocol/priorities.ts'
import type { Header } from '../../protocol/records/log-record.ts'
import { PRIORITY_HEADER } from '../../protocol/records/queue-headers.ts'
import { invalid, unavailable } from '../errors.ts'
import { type QueueNode, topicImage } from './context.ts'
import { type Queue, topicOf } from './definition.ts'
import { headerText } from './message-format.ts'
import { settingsOf } from './settings.ts'

/** Sends go to one partition for this long, so that concurrent ones share a batch and an fsync. */
const STICKY_MS = 7
const APPLY_TIMEOUT_MS = 15_000

const MODE_REFUSALS = {
  FIFO: 'A FIFO queue cannot have priorities: a message would pass the earlier ones of its key.',
  KAFKA: "A queue in a Kafka mode cannot have priorities: its consumers rely on the order of each key's partition.",
}

function checkMode({ mode }: Queue): void {
  if (mode !== 'NORMAL') throw invalid(MODE_REFUSALS[mode === 'FIFO' ? mode : 'KAFKA'])
}

/** The member that the definition gets when its priorities are turned on. Throws if they cannot be. */
export function layoutOnEnabling({ services }: QueueNode, queue: Queue): Pick<Queue, 'partitionsPerPriority'> {
  const { brokers, topics } = services.metadata.image
  checkMode(queue)
  if (awaitsUpgrade(brokers, 'priorities')) throw invalid('Priorities need all nodes to be upgraded.')
  // An operator may have added partitions, and a restored definition may be older than its topic.
  const known = queue.partitionsPerPriority ?? services.config.logConfigFor(topicOf(queue)).partitionsPerPriority
  return { partitionsPerPriority: known || (topics.byName(topicOf(queue))?.partitions.length ?? queue.partitionCount) }
}

export function priorityOf({ headers }: { readonly headers: readonly Header[] }): Priority {
  const text = headerText(headers, PRIORITY_HEADER)
  return isPriority(text) ? text : 'normal'
}

/** Resolves once this node can send messages of any priority to the queue. Rejects if the queue has no priorities. */
export async function requirePriorities(node: QueueNode, known: Queue): Promise<void> {
  const { services, store } = node
  checkMode(known)
  // They may have been turned on through another node a moment ago.
  if (!settingsOf(known).hasPriorities) await services.catalog.sync()
  const queue = store.get(known.id) ?? known
  if (!settingsOf(queue).hasPriorities) {
    throw invalid(`The queue has no priorities. Turn them on: milena queues update ${queue.name} --priorities`)
  }
  const isApplied = () => new Placement(node, queue).hasAllPriorities
  if (!isApplied()) await store.whenApplied(queue.id, queue.version, APPLY_TIMEOUT_MS)
  if (!isApplied()) throw lacksPartitions()
}

const lacksPartitions = () => unavailable('The partitions for the priorities of the queue do not exist yet.')

/** Chooses partitions. In a queue without priorities, a message that has one goes where the normal ones go. */
export class Placement {
  readonly topic: TopicImage
  readonly #layout
  /** Of the normal partitions. */
  readonly #count: number
  readonly #sticky: number

  constructor(node: QueueNode, queue: Queue) {
    const { config, host, nodeId } = node.services
    this.topic = topicImage(node, topicOf(queue))
    this.#layout = config.logConfigFor(this.topic.name)
    this.#count = Math.min(this.#layout.partitionsPerPriority || Infinity, this.topic.partitions.length)
    this.#sticky = Math.floor(host.clock.monotonic() / STICKY_MS) + nodeId
  }

  get hasAllPriorities(): boolean {
    return this.#layout.hasPriorities && this.topic.partitions.length >= PRIORITIES.length * this.#count
  }

  /** Without a key, it is the partition whose turn it is, or the next one that has a leader. */
  partitionOf(priority: Priority, key: Uint8Array | null = null): number {
    if (key !== null) return this.beside(partitionOfKey(key, this.#count), priority)
    for (let step = 0; step < this.#count; step++) {
      const index = this.beside(this.#sticky + step, priority)
      if (this.topic.partitions[index]!.leader >= 0) return index
    }
    return this.beside(this.#sticky, priority)
  }

  /** The partition of the priority that corresponds to another one. */
  beside(other: number, priority: Priority): number {
    const index = partitionFor(this.#layout, priority, other % this.#count)
    if (index >= this.topic.partitions.length) throw lacksPartitions()
    return index
  }
}
