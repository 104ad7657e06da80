// The batches of validated topics that wait in validation-queue.ts. They hold memory that all producers share, and a
// check can be slow, so a topic's backlog has two limits:
//
//   crowded   a connection that adds a batch is paused until that batch is checked, which loses and reorders nothing
//   full      further batches get a retriable error, which leaves memory for the producers of other topics
//
// A batch with acks=0 would not be sent again, so it waits also in a full backlog. Such batches are bounded by the
// producers' memory itself: once that is exhausted, no producer's connection is read from.
//
// A topic may hold twice what the backlog leaves free, so the topics that came first never take all the room.

/** Of the producers' memory. A single topic gets two thirds of this. */
const BACKLOG_SHARE = 0.75
/** Of the free room. The rest is for the requests that each connection adds before it is paused. */
const CROWDED_SHARE = 1 / 16

export class SchemaBacklog {
  /** In bytes, for each topic that has a batch here. */
  readonly #sizes = new Map<string, number>()
  #freeSize: number

  constructor(requestMemorySize: number) {
    this.#freeSize = requestMemorySize * BACKLOG_SHARE
  }

  /** A topic may always have one batch. */
  hasRoom(topic: string, size: number): boolean {
    const held = this.#sizes.get(topic) ?? 0
    return held === 0 || held + size <= 2 * (this.#freeSize - size)
  }

  add(topic: string, size: number): void {
    this.#sizes.set(topic, (this.#sizes.get(topic) ?? 0) + size)
    this.#freeSize -= size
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
