// The batches of validated topics that wait in validation-queue.ts. They hold memory that all producers share, and a
// check can be slow, so a topic's backlog has two limits:
//
//   crowded   a connection that adds a batch is paused until it has its responses, which loses and reorders nothing
//   full      further batches get a retriable error
//
// A topic may hold as much as the backlog leaves free, so the topics that came first never take all the room.

/** Of the producers' memory. A single topic gets half of this. */
const BACKLOG_SHARE = 0.5
/** Of the free room. The rest is for the one request that each connection adds before it is paused. */
const CROWDED_SHARE = 1 / 8

export class SchemaBacklog {
  /** In bytes, for each topic that has a batch here. */
  readonly #sizes = new Map<string, number>()
  #freeSize: number

  constructor(requestMemorySize: number) {
    this.#freeSize = requestMemorySize * BACKLOG_SHARE
  }

  /** False if the topic is full. It may always have one batch. */
  add(topic: string, size: number): boolean {
    const held = this.#sizes.get(topic) ?? 0
    if (held > 0 && held + size > this.#freeSize - size) return false
    this.#sizes.set(topic, held + size)
    this.#freeSize -= size
    return true
  }

  remove(topic: string, size: number): void {
    const left = (this.#sizes.get(topic) ?? 0) - size
    if (left > 0) this.#sizes.set(topic, left)
    else this.#sizes.delete(topic)
    this.#freeSize += size
  }

  isCrowded(topic: string): boolean {
    return (this.#sizes.get(topic) ?? 0) > this.#freeSize * CROWDED_SHARE
  }
}
