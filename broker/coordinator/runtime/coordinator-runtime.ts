// The coordinators of one internal topic on this broker: a shard for each of its partitions that this broker leads. The
// runtime routes keys to shards; their state machines do the rest.

import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Codec } from '../../../protocol/records/layout.ts'
import { coordinatorErrorOf } from './coordinator-errors.ts'
import type { CoordinatorPartition } from './coordinator-partition.ts'
import type { Reply } from './reply.ts'
import { Shard, type ShardTimers } from './shard.ts'
import type { Outcome, RecordFormat, StateMachine } from './state-machine.ts'

export interface CoordinatorRuntimeOptions<M extends StateMachine<R>, R> {
  readonly host: Host
  /** The internal topic. */
  readonly topic: string
  readonly format: RecordFormat<R>
  readonly createMachine: (timers: ShardTimers<R>, partition: number) => M
  /** 0 while the topic does not exist. */
  readonly partitionCount: () => number
  /** How long a response may wait for its records to be committed. */
  readonly commitTimeoutMs: () => number
  readonly compression: () => Codec
}

export interface RunOptions {
  /** The event is a client's, and may make the state or its log grow. */
  readonly addsState?: boolean
}

/** `message` is for the responses that can carry one. */
export type OnError<T> = (errorCode: number, message?: string) => T

export const ADDS_STATE: RunOptions = { addsState: true }

export class CoordinatorRuntime<M extends StateMachine<R>, R> {
  readonly #options: CoordinatorRuntimeOptions<M, R>
  readonly #shards = new Map<number, Shard<M, R>>()
  /** The partition count when the topic was first seen; 0 if it did not exist. */
  #partitionCount = 0
  #hasWarned = false

  constructor(options: CoordinatorRuntimeOptions<M, R>) {
    this.#options = options
  }

  /** The partition that coordinates `key`; undefined while the topic does not exist. */
  partitionOf(key: string): number | undefined {
    const count = this.#options.partitionCount()
    // A lower count means that the topic was recreated, since partitions are never removed.
    if (count < this.#partitionCount || this.#partitionCount === 0) this.#partitionCount = count
    else if (count !== this.#partitionCount) this.#warnOfGrowth(count)
    return count === 0 ? undefined : coordinatorPartition(key, this.#partitionCount)
  }

  /** A new count maps keys to partitions without their state. As in Kafka, it applies only after a restart. */
  #warnOfGrowth(count: number): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const { host, topic } = this.#options
    const fields = { topic, from: this.#partitionCount, to: count }
    host.logger.warn(
      'coordinator: the internal topic gained partitions; a restart loses the state of most keys',
      fields,
    )
  }

  shard(partition: number): Shard<M, R> | undefined {
    return this.#shards.get(partition)
  }

  /** This broker leads the partition from now on: its log is loaded. The same epoch twice changes nothing. */
  onElected(index: number, partition: CoordinatorPartition): void {
    const current = this.#shards.get(index)
    if (current !== undefined && current.leaderEpoch === partition.leaderEpoch && current.phase !== 'failed') return
    current?.close()
    const { host, topic, format, createMachine, commitTimeoutMs, compression } = this.#options
    const name = `${topic}-${index}`
    const shard = new Shard<M, R>({
      host,
      name,
      partition,
      format,
      createMachine: (timers) => createMachine(timers, index),
      commitTimeoutMs,
      compression,
    })
    this.#shards.set(index, shard)
  }

  onResigned(index: number): void {
    this.#shards.get(index)?.close()
    this.#shards.delete(index)
  }

  /**
   * An event that `addsState` is refused while the broker has no room. If its group or id `exists`, the error is
   * retriable, since compaction may make room. Otherwise it is the one that producers get for a full storage.
   */
  runAt<T>(
    partition: number | undefined,
    event: (machine: M, reply: Reply<T>) => Outcome<R>,
    onError: OnError<T>,
    { addsState = false }: RunOptions = {},
    exists: (machine: M) => boolean = () => true,
  ): Promise<T> {
    // The internal topic is created by the first FindCoordinator request.
    const shard = partition === undefined ? undefined : this.#shards.get(partition)
    if (shard === undefined) return Promise.resolve(onError(ErrorCode.NOT_COORDINATOR))
    if (addsState && shard.machine !== undefined) {
      const isNew = !exists(shard.machine)
      const refusal = shard.stateRefusal(isNew)
      const errorCode = isNew ? ErrorCode.POLICY_VIOLATION : ErrorCode.COORDINATOR_NOT_AVAILABLE
      if (refusal !== null) return Promise.resolve(onError(errorCode, refusal))
    }
    return shard.run(event, onError)
  }

  /** Collects what `list` finds in every shard that this broker still has. One error leaves the result empty. */
  async listAll<T>(list: (machine: M) => readonly T[]): Promise<{ errorCode: number; items: T[] }> {
    const event = (machine: M, reply: Reply<readonly T[] | number>) => reply.only(list(machine))
    const onError = (errorCode: number): readonly T[] | number =>
      errorCode === ErrorCode.NOT_COORDINATOR ? [] : coordinatorErrorOf(errorCode)
    const lists = await Promise.all([...this.#shards.values()].map((shard) => shard.run(event, onError)))
    const errorCode = lists.find((one) => typeof one === 'number')
    if (errorCode !== undefined) return { errorCode, items: [] }
    return { errorCode: ErrorCode.NONE, items: lists.flatMap((one) => (typeof one === 'number' ? [] : one)) }
  }

  /** Runs an event on every shard. A shard that is loading runs it once it has loaded. */
  runOnAllOnceLoaded(event: (machine: M) => Outcome<R>): void {
    for (const shard of this.#shards.values()) shard.runOnceLoaded(event)
  }

  /** Visits the state of every loaded shard. */
  forEachMachine(look: (machine: M, index: number) => void): void {
    for (const [index, shard] of this.#shards) {
      if (shard.machine !== undefined) look(shard.machine, index)
    }
  }

  /** Adds up a figure of every loaded shard. */
  sumOfShards(figure: (machine: M) => number): number {
    let sum = 0
    for (const { machine } of this.#shards.values()) if (machine !== undefined) sum += figure(machine)
    return sum
  }

  close(): void {
    for (const shard of this.#shards.values()) shard.close()
    this.#shards.clear()
  }
}

/** Java's String.hashCode, over UTF-16 units. */
export function javaHashCode(text: string): number {
  let hash = 0
  for (let index = 0; index < text.length; index++) hash = (Math.imul(31, hash) + text.charCodeAt(index)) | 0
  return hash
}

/** The same on every broker: |hash| mod count, where the minimum int32, which has no absolute value, maps to 0. */
export function coordinatorPartition(key: string, partitionCount: number): number {
  const hash = javaHashCode(key)
  return (hash === -0x80000000 ? 0 : Math.abs(hash)) % partitionCount
}
