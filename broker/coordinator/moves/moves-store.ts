// The progress of all forwarders, kept by the leader of the compacted topic `__milena_moves`. A new leader of a source
// partition claims its entry, which fences the previous forwarder.

import type { Host } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { catalogTopicConfig } from '../catalog/catalog.ts'
import { CoordinatorRuntime } from '../runtime/coordinator-runtime.ts'
import { type CreateTopics, InternalTopic } from '../runtime/internal-topic.ts'
import { followLeaders } from '../runtime/replica-partition.ts'
import type { Reply } from '../runtime/reply.ts'
import { NOTHING, type Outcome, type RecordFormat, type StateMachine } from '../runtime/state-machine.ts'
import { ClaimMove, ReadMoves, WriteMove } from './calls.ts'
import {
  decodeProgress,
  encodeProgress,
  NO_PROGRESS,
  PROGRESS_FORMAT,
  type Progress,
  type ProgressTable,
  topicIdsOf,
} from './progress.ts'

const COMMIT_TIMEOUT_MS = 5_000

export interface MovesParts {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly createTopics: CreateTopics
}

interface MoveRecord {
  readonly key: string
  readonly progress: Progress | null
}

interface Result {
  readonly errorCode: number
  readonly progress: Uint8Array | null
}

const resultOf = (errorCode: number): Result => ({ errorCode, progress: null })
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

const FORMAT: RecordFormat<MoveRecord> = {
  baseSequence: 0,
  encode: ({ key, progress }) => ({ key: Buffer.from(key), value: progress && encodeProgress(progress) }),
  decode: (key, value) => ({ key: textOf(key), progress: value && decodeProgress(value) }),
  describe: (key) => ({ key: textOf(key) }),
}

class Moves implements StateMachine<MoveRecord> {
  readonly entries = new Map<string, Progress>()

  replay({ key, progress }: MoveRecord): void {
    if (progress === null) this.entries.delete(key)
    else this.entries.set(key, progress)
  }

  replayMarker(): void {}

  onLoaded(): Outcome<MoveRecord>[] {
    return []
  }

  claim(key: string, leaderEpoch: number, owner: string, reply: Reply<Result>): Outcome<MoveRecord> {
    const stored = this.entries.get(key) ?? NO_PROGRESS
    if (stored.format !== PROGRESS_FORMAT) return respond(reply, ErrorCode.UNSUPPORTED_VERSION)
    if (leaderEpoch < stored.leaderEpoch) return respond(reply, ErrorCode.FENCED_LEADER_EPOCH)
    const progress = { ...stored, leaderEpoch, owner }
    return store({ key, progress }, reply, { errorCode: ErrorCode.NONE, progress: encodeProgress(progress) })
  }

  write(key: string, progress: Progress, reply: Reply<Result>): Outcome<MoveRecord> {
    const stored = this.entries.get(key)
    if (stored?.owner !== progress.owner) return respond(reply, ErrorCode.FENCED_LEADER_EPOCH)
    if (progress.step <= stored.step) return respond(reply, ErrorCode.NONE)
    return store({ key, progress }, reply, resultOf(ErrorCode.NONE))
  }

  forget(deletedIds: ReadonlySet<string>): Outcome<MoveRecord> {
    const keys = [...this.entries.keys()].filter((key) => topicIdsOf(key).some((id) => deletedIds.has(id)))
    return { ...NOTHING, records: keys.map((key) => ({ key, progress: null })), inPieces: true }
  }
}

function respond(reply: Reply<Result>, errorCode: number): Outcome<MoveRecord> {
  return reply.only(resultOf(errorCode))
}

function store(record: MoveRecord, reply: Reply<Result>, result: Result): Outcome<MoveRecord> {
  return { records: [record], applied: () => reply.send(result), refused: (errorCode) => reply.sendError(errorCode) }
}

export class MovesStore {
  readonly topic: InternalTopic
  readonly #runtime: CoordinatorRuntime<Moves, MoveRecord>

  constructor({ host, config, metadata, replicas, calls, createTopics }: MovesParts) {
    const topicConfig = () => catalogTopicConfig(config, metadata.image)
    this.topic = new InternalTopic(MOVES_TOPIC, host.logger, topicConfig, createTopics)
    const runtime = new CoordinatorRuntime<Moves, MoveRecord>({
      host,
      topic: MOVES_TOPIC,
      format: FORMAT,
      createMachine: () => new Moves(),
      partitionCount: () => 1,
      commitTimeoutMs: () => COMMIT_TIMEOUT_MS,
      compression: () => 'none',
    })
    this.#runtime = runtime
    followLeaders(replicas, MOVES_TOPIC, runtime)
    metadata.subscribe((_image, { deletedTopics }) => {
      if (deletedTopics.length === 0) return
      const ids = new Set(deletedTopics.map(({ id }) => id))
      runtime.runOnAllOnceLoaded((moves) => moves.forget(ids))
    })
    calls.serve(ClaimMove, ({ key, leaderEpoch, owner }) =>
      runtime.runAt<Result>(0, (moves, reply) => moves.claim(key, leaderEpoch, owner, reply), resultOf),
    )
    calls.serve(WriteMove, ({ key, progress }) =>
      runtime.runAt<Result>(0, (moves, reply) => moves.write(key, decodeProgress(progress), reply), resultOf),
    )
    calls.serve(ReadMoves, async ({ keys }) => {
      const read = await runtime.runAt<Progress[] | number>(
        0,
        ({ entries }, reply) => reply.only(keys.map((key) => entries.get(key) ?? NO_PROGRESS)),
        (errorCode) => errorCode,
      )
      if (typeof read === 'number') return { errorCode: read, entries: [] }
      return { errorCode: ErrorCode.NONE, entries: read.map((one) => ({ progress: encodeProgress(one) })) }
    })
  }

  /** undefined unless this broker leads the topic and has loaded it. The newest entries may not be committed yet. */
  readAll(): { leaderEpoch: number; table: ProgressTable } | undefined {
    const shard = this.#runtime.shard(0)
    return shard?.machine && { leaderEpoch: shard.leaderEpoch, table: Object.fromEntries(shard.machine.entries) }
  }

  /** Removes the entries that are void, and stores `table`. No forwarder may run. Resolves to an error code. */
  restore(table: ProgressTable, isVoid: (key: string) => boolean): Promise<number> {
    const event = ({ entries }: Moves, reply: Reply<number>): Outcome<MoveRecord> => ({
      records: [
        ...[...entries.keys()].filter(isVoid).map((key) => ({ key, progress: null })),
        ...Object.entries(table).map(([key, progress]) => ({ key, progress })),
      ],
      inPieces: true,
      applied: () => reply.send(ErrorCode.NONE),
      refused: (errorCode) => reply.sendError(errorCode),
    })
    return this.#runtime.runAt(0, event, (errorCode) => errorCode)
  }

  close(): void {
    this.#runtime.close()
  }
}
