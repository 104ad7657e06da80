// The handlers' interface to the group coordinator. It validates a request, runs it on the group's shard, and builds
// the response. Differences between request versions are handled here, and the groups' rules in the state machine.
// Source: GroupCoordinatorService and KafkaApis of Apache Kafka.

import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { heapSizeOf, textSize } from '../../../host/memory/heap-size.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { mapDistinct } from '../../../host/scheduling/in-windows.ts'
import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { PackageUnavailable } from '../../../protocol/native-package.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import type { StateLimit } from '../../network/clients/state-limit.ts'
import { coordinatorErrorOf } from '../runtime/coordinator-errors.ts'
import { ADDS_STATE, CoordinatorRuntime, coordinatorPartition, type OnError } from '../runtime/coordinator-runtime.ts'
import type { Reply } from '../runtime/reply.ts'
import { GroupAdmission } from './admission.ts'
import { EMPTY_BYTES, type MemberProtocol } from './classic/classic-member.ts'
import { type DescribedGroup, describeError, describeGroup } from './classic/describe.ts'
import { joinError } from './classic/join.ts'
import { heartbeat, joinGroup, leaveGroup, syncGroup } from './classic-protocol.ts'
import {
  type DeleteGroupResponse,
  type DeleteOffsetsResponse,
  deleteGroup,
  deleteOffsets,
  deleteOffsetsOfLostTopics,
  deleteOffsetsOfTopics,
  deleteOffsetsWithoutId,
} from './deletion.ts'
import { GroupStateMachine } from './group-state-machine.ts'
import { listGroups } from './list.ts'
import { Evictions } from './model/evictions.ts'
import type { GroupConfig } from './model/group-config.ts'
import type { GroupMachine, GroupOutcome } from './model/group-machine.ts'
import { type GroupRecord, groupRecordFormat, oldReadersFormat } from './model/group-records.ts'
import type { GroupRunOptions, GroupShards } from './model/group-shards.ts'
import { clientOf, type GroupRequestContext } from './model/request-context.ts'
import type { TopicLookup } from './model/topic-lookup.ts'
import { loadXxhash } from './modern/xxh3.ts'
import { type CommitResponse, commitError, commitOffsets } from './offsets/offset-commit.ts'
import { assembleCommit, splitCommit } from './offsets/offset-commit-topics.ts'
import { fetchOffsets } from './offsets/offset-fetch.ts'
import { type FetchedGroup, fetchGroups, type GroupFetch } from './offsets/offset-fetch-groups.ts'
import { ShareGroup } from './share/share-group.ts'

export interface GroupCoordinatorOptions {
  readonly host: Host
  readonly config: GroupConfig
  readonly topics: TopicLookup
  readonly stateLimit?: StateLimit
  /** The LeadershipCheck for a partition of `__consumer_offsets`. By default, the leadership is assumed. */
  readonly confirmLeadership?: (index: number) => boolean | Promise<boolean>
}

/** Longer requests are not interleaved, because their memory would add up (network/large-requests.ts). */
const MAX_SLICED_GROUPS = 20_000

export class GroupCoordinator extends CoordinatorRuntime<GroupStateMachine, GroupRecord> implements GroupShards {
  readonly config: GroupConfig
  readonly topics: TopicLookup
  readonly evictions: Evictions
  readonly #host: Host
  readonly #admission: GroupAdmission | undefined
  readonly #confirmLeadership: (index: number) => boolean | Promise<boolean>
  readonly #logLimiter: LogRateLimiter

  constructor({ host, config, topics, stateLimit, confirmLeadership = () => true }: GroupCoordinatorOptions) {
    const evictions = new Evictions(host.clock)
    super({
      host,
      topic: GROUP_TOPIC,
      format: config.get('milena.old.api.versions.enable') ? oldReadersFormat : groupRecordFormat,
      createMachine: (timers) => new GroupStateMachine(host, config, topics, timers, evictions),
      partitionCount: () => topics.partitionCount(GROUP_TOPIC),
      commitTimeoutMs: () => config.get('offsets.commit.timeout.ms'),
      compression: () => CODECS[config.get('offsets.topic.compression.codec')] ?? 'none',
    })
    this.config = config
    this.topics = topics
    this.evictions = evictions
    this.#host = host
    this.#admission = stateLimit && new GroupAdmission(stateLimit, this)
    this.#confirmLeadership = confirmLeadership
    this.#logLimiter = new LogRateLimiter(host.clock)
  }

  /** Like `partitionOf`, but predicts the partition while `__consumer_offsets` does not exist yet. */
  partitionToBeOf(groupId: string): number {
    return this.partitionOf(groupId) ?? coordinatorPartition(groupId, this.config.get('offsets.topic.num.partitions'))
  }

  /** A shard that is loading deletes the topics' offsets once it has loaded. */
  onTopicsDeleted(names: readonly string[]): void {
    this.runOnAllOnceLoaded((machine) => deleteOffsetsOfTopics(machine, names))
  }

  onTopicsCreated(names: readonly string[]): void {
    if (!this.config.mayDeleteUnknown) this.runOnAllOnceLoaded((machine) => deleteOffsetsWithoutId(machine, names))
  }

  onMetadataConfirmed(): void {
    this.runOnAllOnceLoaded(deleteOffsetsOfLostTopics)
  }

  /** These topics were created, deleted or changed: the groups that subscribe to them refresh their metadata. */
  onTopicsChanged(names: readonly string[]): void {
    if (names.length === 0) return
    const changed = new Set(names)
    this.forEachMachine((machine) => {
      for (const group of machine.groups.values()) group.onTopicsChanged(changed)
    })
  }

  /** Called before an event runs, because an event that throws makes its shard reload all its groups. */
  loadHashPackage(): ApiError | null {
    try {
      loadXxhash()
      return null
    } catch (error) {
      if (!(error instanceof PackageUnavailable)) throw error
      if (this.#logLimiter.take()) {
        this.#host.logger.error('group: consumer, share and streams groups are unavailable', { error: error.message })
      }
      const errorCode = error.isTemporary ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.UNKNOWN_SERVER_ERROR
      return apiError(errorCode, `The group protocol is unavailable: ${error.message}.`)
    }
  }

  runOn<T>(
    partition: number | undefined,
    event: (machine: GroupMachine, reply: Reply<T>) => GroupOutcome,
    onError: (errorCode: number) => T,
  ): Promise<T> {
    return this.runAt(partition, event, (errorCode) => onError(coordinatorErrorOf(errorCode)))
  }

  run<T>(
    groupId: string,
    event: (machine: GroupMachine, reply: Reply<T>) => GroupOutcome,
    onError: OnError<T>,
    options?: GroupRunOptions,
  ): Promise<T> {
    const fail: OnError<T> = (errorCode, message) => onError(coordinatorErrorOf(errorCode), message)
    const admission = this.#admission
    const ifAdmitted: typeof event = (machine, reply) => {
      if (admission === undefined || !options?.addsState) return event(machine, reply)
      const refuse = ({ errorCode, errorMessage }: ApiError) =>
        reply.only(onError(errorCode, errorMessage ?? undefined))
      const refusal = admission.refusal(machine, groupId, options)
      if (refusal !== null) return refuse(refusal)
      // An event that writes a member's metadata changes nothing and sends nothing until its records are applied.
      const outcome = event(machine, reply)
      const lateRefusal = admission.refusalOfRecords(machine, groupId, outcome.records, options.client)
      return lateRefusal === null ? outcome : refuse(lateRefusal)
    }
    const index = this.partitionOf(groupId)
    const response = this.runAt(index, ifAdmitted, fail, options, ({ groups }) => groups.has(groupId))
    return options?.waiter && admission ? admission.whileWaiting(options.waiter.size, response) : response
  }

  hasRoomFor(size: number): boolean {
    return this.#admission?.hasRoomFor(size) ?? true
  }

  joinGroup(context: GroupRequestContext, request: RequestOf<'JoinGroup'>): Promise<ResponseInputOf<'JoinGroup'>> {
    const { apiVersion } = context
    // The protocol name is nullable only from v7. Earlier versions send an empty string instead.
    const word = (response: ResponseInputOf<'JoinGroup'>): ResponseInputOf<'JoinGroup'> =>
      apiVersion < 7 && response.protocolName === null ? { ...response, protocolName: '' } : response
    const { groupId, memberId, sessionTimeoutMs } = request
    if (groupId === '') return Promise.resolve(word(joinError(ErrorCode.INVALID_GROUP_ID, memberId)))
    if (
      sessionTimeoutMs < this.config.get('group.min.session.timeout.ms') ||
      sessionTimeoutMs > this.config.get('group.max.session.timeout.ms')
    ) {
      return Promise.resolve(word(joinError(ErrorCode.INVALID_SESSION_TIMEOUT, memberId)))
    }
    const join = {
      ...request,
      rebalanceTimeoutMs: apiVersion === 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs,
      protocols: copyProtocols(request.protocols),
      ...clientOf(context),
      requiresMemberId: apiVersion >= 4,
      canSkipAssignment: apiVersion >= 9,
    }
    const waiter = waiterOf(context, request, false)
    return this.run<ResponseInputOf<'JoinGroup'>>(
      groupId,
      (machine, reply) => joinGroup(machine, join, reply),
      (errorCode) => joinError(errorCode, ''),
      { ...ADDS_STATE, client: context, joiner: memberId === '' ? waiter : undefined, waiter },
    ).then(word)
  }

  syncGroup(request: RequestOf<'SyncGroup'>, context?: GroupRequestContext): Promise<ResponseInputOf<'SyncGroup'>> {
    const failed = (errorCode: number): ResponseInputOf<'SyncGroup'> => ({ errorCode, assignment: EMPTY_BYTES })
    if (request.groupId === '') return Promise.resolve(failed(ErrorCode.INVALID_GROUP_ID))
    return this.run(
      request.groupId,
      (machine, reply) => syncGroup(machine, request, reply),
      // REBALANCE_IN_PROGRESS makes the client rejoin, which succeeds as soon as the group is loaded.
      (errorCode) =>
        failed(errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.REBALANCE_IN_PROGRESS : errorCode),
      { ...ADDS_STATE, client: context, waiter: waiterOf(context, request, true) },
    )
  }

  heartbeat(request: RequestOf<'Heartbeat'>): Promise<ResponseInputOf<'Heartbeat'>> {
    if (request.groupId === '') return Promise.resolve({ errorCode: ErrorCode.INVALID_GROUP_ID })
    return this.run<ResponseInputOf<'Heartbeat'>>(
      request.groupId,
      (machine, reply) => reply.only({ errorCode: heartbeat(machine, request) }),
      // Session timeouts restart when the load ends, so the member is safe until then.
      (errorCode) => ({ errorCode: errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : errorCode }),
    )
  }

  /** Before v3 a single member leaves, and its error is the response's top-level error. */
  async leaveGroup(
    context: GroupRequestContext,
    request: RequestOf<'LeaveGroup'>,
  ): Promise<ResponseInputOf<'LeaveGroup'>> {
    if (request.groupId === '') return { errorCode: ErrorCode.INVALID_GROUP_ID }
    const single = { memberId: request.memberId, groupInstanceId: null, reason: null }
    const leaving = context.apiVersion < 3 ? [single] : request.members
    const response = await this.run<ResponseInputOf<'LeaveGroup'>>(
      request.groupId,
      (machine, reply) => leaveGroup(machine, request.groupId, leaving, reply),
      (errorCode) => ({ errorCode, members: [] }),
    )
    if (context.apiVersion >= 3 || response.errorCode !== ErrorCode.NONE) return response
    return { errorCode: response.members?.[0]?.errorCode ?? ErrorCode.NONE }
  }

  async commitOffsets(
    context: GroupRequestContext,
    request: RequestOf<'OffsetCommit'>,
  ): Promise<ResponseInputOf<'OffsetCommit'>> {
    const { apiVersion } = context
    const split = splitCommit(request.topics, this.topics, apiVersion)
    const { groupId, memberId, groupInstanceId, retentionTimeMs } = request
    const commit = {
      groupId,
      generationId: request.generationIdOrMemberEpoch,
      memberId,
      groupInstanceId,
      retentionTimeMs,
      topics: split.known,
      apiVersion,
    }
    const codes =
      split.known.length === 0
        ? []
        : await this.run<CommitResponse>(
            groupId,
            (machine, reply) => commitOffsets(machine, commit, reply),
            (errorCode) => commitError(split.known, errorCode),
            { ...ADDS_STATE, client: context, commits: split.known },
          )
    return { topics: assembleCommit(request.topics, split, codes) }
  }

  /**
   * A replaced coordinator must not respond: a consumer that is told of no offset may skip to the end of the log. Tools
   * that list all offsets of a group get them unconfirmed, because they are needed most while replicas are down.
   */
  fetchOffsets(
    context: GroupRequestContext,
    request: RequestOf<'OffsetFetch'>,
  ): Promise<ResponseInputOf<'OffsetFetch'>> {
    const confirmations = new Map<number, boolean | Promise<boolean>>()
    // A lag monitor asks for many groups at once. Each of them is read in one turn.
    const budget = new TimeBudget(this.#host, 'bulk', 'OffsetFetch')
    const isSliced = context.apiVersion >= 8 && request.groups.length > 1 && request.groups.length <= MAX_SLICED_GROUPS
    const read = (group: GroupFetch) =>
      isSliced && budget.isOver ? budget.next().then(() => this.#fetchGroup(group)) : this.#fetchGroup(group)
    return fetchGroups(context.apiVersion, request, this.topics, async (group) => {
      const index = this.partitionOf(group.groupId)
      const isListing = group.topics === null && !group.requireStable
      if (index === undefined || isListing) return await read(group)
      const confirmation = confirmations.get(index) ?? this.#confirmLeadership(index)
      confirmations.set(index, confirmation)
      // Without other replicas a single group is read in this turn, before any later request of the connection.
      const isLeader = confirmation === true || (await confirmation)
      return isLeader ? await read(group) : { errorCode: ErrorCode.NOT_COORDINATOR, topics: [] }
    })
  }

  #fetchGroup({ groupId, topics, requireStable, memberId, memberEpoch }: GroupFetch): Promise<FetchedGroup> {
    return this.run<FetchedGroup>(
      groupId,
      (machine, reply) => {
        const errorCode = machine.groups.get(groupId)?.fetchError(memberId, memberEpoch) ?? ErrorCode.NONE
        const fetched = errorCode === ErrorCode.NONE ? fetchOffsets(machine, groupId, topics, requireStable) : []
        return reply.only({ errorCode, topics: fetched })
      },
      (errorCode) => {
        // Consumers before Kafka 3.9 do not expect COORDINATOR_NOT_AVAILABLE in this response.
        const isAway = errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE
        return { errorCode: isAway ? ErrorCode.NOT_COORDINATOR : errorCode, topics: [] }
      },
    )
  }

  async deleteOffsets(request: RequestOf<'OffsetDelete'>): Promise<ResponseInputOf<'OffsetDelete'>> {
    const { groupId, topics } = request
    const respondWith = (errorCode: number) => ({ errorCode, throttleTimeMs: 0, topics: [] })
    if (groupId === '') return respondWith(ErrorCode.INVALID_GROUP_ID)
    const response = await this.run<DeleteOffsetsResponse>(
      groupId,
      (machine, reply) => deleteOffsets(machine, groupId, topics, reply),
      (errorCode) => ({ errorCode, topics: [] }),
    )
    if (response.errorCode !== ErrorCode.NONE) return respondWith(response.errorCode)
    const responded = topics.map(({ name, partitions }, index) => {
      const count = this.topics.partitionCount(name)
      const codes = response.topics[index] ?? []
      return {
        name,
        partitions: partitions.map(({ partitionIndex }, position) => ({
          partitionIndex,
          errorCode:
            partitionIndex < count ? (codes[position] ?? ErrorCode.NONE) : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        })),
      }
    })
    return { errorCode: ErrorCode.NONE, throttleTimeMs: 0, topics: responded }
  }

  async listGroups({ statesFilter, typesFilter }: RequestOf<'ListGroups'>): Promise<ResponseInputOf<'ListGroups'>> {
    const { errorCode, items } = await this.listAll((machine) => listGroups(machine, statesFilter, typesFilter))
    return { errorCode, groups: items }
  }

  describeGroups({ apiVersion }: GroupRequestContext, groupIds: readonly string[]): Promise<DescribedGroup[]> {
    return mapDistinct(groupIds, (groupId) =>
      this.run<DescribedGroup>(
        groupId,
        (machine, reply) => reply.only(describeGroup(machine, groupId, apiVersion)),
        (errorCode) => describeError(groupId, errorCode),
      ),
    )
  }

  /** This is also false while the group's shard is loading, or is led by another broker. */
  isShareGroup(groupId: string): boolean {
    const partition = this.partitionOf(groupId)
    return partition !== undefined && this.shard(partition)?.machine?.groups.get(groupId) instanceof ShareGroup
  }

  /** Whether the committed state has no such group. False while its shard is loading or has uncommitted records. */
  isKnownAbsent(groupId: string): boolean {
    const partition = this.partitionOf(groupId)
    const machine = partition === undefined ? undefined : this.shard(partition)?.committedMachine
    return machine !== undefined && !machine.groups.has(groupId)
  }

  deleteGroup(groupId: string): Promise<DeleteGroupResponse> {
    return this.run<DeleteGroupResponse>(
      groupId,
      (machine, reply) => deleteGroup(machine, groupId, reply),
      (errorCode) => ({ errorCode, errorMessage: null }),
    )
  }
}

/** A request that waits keeps its frame too, because its byte fields are views. */
function waiterOf(
  context: GroupRequestContext | undefined,
  request: RequestOf<'JoinGroup'> | RequestOf<'SyncGroup'>,
  isSync: boolean,
) {
  const size = heapSizeOf(request) + textSize(context?.clientId ?? '') + (context?.requestSize ?? 0)
  return { memberId: request.memberId, instanceId: request.groupInstanceId, size, isSync }
}

/** The group keeps the metadata, but the request's buffer is reused. Only the first protocol of each name counts. */
function copyProtocols(protocols: readonly MemberProtocol[]): MemberProtocol[] {
  const byName = new Map<string, MemberProtocol>()
  for (const { name, metadata } of protocols) {
    if (!byName.has(name)) byName.set(name, { name, metadata: new Uint8Array(metadata) })
  }
  return [...byName.values()]
}
