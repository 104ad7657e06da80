// The work for one mirror that a single broker does. Each job is a task of its own, so that a source which does not
// respond cannot delay a forced promotion.

import { batchesOf } from '../../../client/admin/batches.ts'
import { ClientError } from '../../../client/errors.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { sharedRuns } from '../../../host/scheduling/shared-runs.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { MirrorError, type MirrorFinding, type MirrorStatus } from '../../../protocol/mirrors.ts'
import { ANY_REVISION, check, put, remove } from '../../coordinator/catalog/entries.ts'
import { followAcls } from '../acls/follower.ts'
import type { MirrorContext } from '../context.ts'
import { type Definition, MIRRORS, OWNED_KINDS } from '../entries.ts'
import { copiedGroups } from '../groups/copied.ts'
import { GroupFollower } from '../groups/follower.ts'
import { currentImage, isUnpromoted, type LinkedTopic, linkedTopics } from '../links.ts'
import { problemOf } from '../problems.ts'
import { followQuotas } from '../quotas.ts'
import { Source } from '../source.ts'
import type { FullStatus } from '../visibility.ts'
import { findLeftBehind } from './left-behind.ts'
import { unaccepted } from './obstacles.ts'
import { type RangeOf, readReports, readSourceRanges } from './positions.ts'
import { Promotion } from './promotion.ts'
import { LagTrend, statusOf } from './status.ts'
import { followTopics } from './topics.ts'
import { missingUsers, readUsers, type SourceUsers } from './users.ts'

const TOPICS_MS = 2000
const GROUPS_MS = 1000
const ACLS_MS = 2000
const QUOTAS_MS = 5000
const USERS_MS = 10_000
const STATUS_MS = 5000
const PROMOTION_MS = 100
/** Each round reads all of the source's groups, and an obstacle may stand for days. */
const STOPPED_PROMOTION_MS = 2000
/** An earlier supervisor may still change a topic's state, so promotions are also looked at without a request. */
const IDLE_PROMOTION_MS = 5000
/** A job rests this many times as long as it has taken, which bounds the load of a large mirror on its source. */
const REST_FACTOR = 10
const MAX_REST_MS = 30_000
/** A source cannot report what has changed, so the jobs that read all its partitions run less often as they grow. */
const REST_MS_PER_PARTITION = 1
const RETRY = { firstMs: 100, maxMs: 5000 }
/** A status waits this long for the source's offsets, and then shows the last ones that were read. */
const SOURCE_WAIT_MS = 2000
const NO_RANGES: RangeOf = () => undefined

export class Supervisor {
  readonly source: Source
  /** For metrics. It is renewed every few seconds. */
  lastStatus: MirrorStatus | null = null
  readonly #context: MirrorContext
  readonly #promotion: Promotion
  readonly #groups: GroupFollower
  readonly #tasks: Task[] = []
  /** By job. A failure stands beside the findings of the job's last complete run. */
  readonly #findings = new Map<string, readonly MirrorFinding[]>()
  readonly #failures = new Map<string, MirrorFinding>()
  readonly #lateTopics = new Set<string>()
  readonly #trend = new LagTrend()
  readonly #topicRounds = new Semaphore(1)
  readonly #aclRounds = new Semaphore(1)
  readonly #quotaRounds = new Semaphore(1)
  readonly #readRanges = sharedRuns(() => this.#readRangesNow())
  #rangeOf = NO_RANGES
  #users: SourceUsers = []

  constructor(context: MirrorContext, definition: Definition) {
    this.#context = context
    this.source = new Source(context, definition)
    this.#groups = new GroupFollower(context, this.source)
    this.#promotion = new Promotion(context, this.source, async (topics, isWhole) => {
      await this.#copyRest(topics, isWhole)
      const lastCopy = await this.#groups.copyLast(topics)
      await this.#followAcls()
      await this.#followQuotas()
      return lastCopy
    })
    this.#repeat(
      'topics',
      () => this.#forSize(TOPICS_MS),
      async () => this.#isFollowing && (await this.#followTopics()),
    )
    this.#repeat(
      'groups',
      () => GROUPS_MS,
      async () => this.#isFollowing && (await this.#groups.follow()),
    )
    this.#repeat(
      'ACLs',
      () => ACLS_MS,
      async () => this.#isFollowing && (await this.#followAcls()),
    )
    this.#repeat(
      'quotas',
      () => QUOTAS_MS,
      async () => this.#isFollowing && (await this.#followQuotas()),
    )
    this.#repeat(
      'SCRAM users',
      () => USERS_MS,
      () => this.#compareUsers(),
    )
    this.#repeat(
      'status',
      () => this.#forSize(STATUS_MS),
      () => this.status(),
    )
    this.#add('promotion', () => this.#promote('planned'))
    this.#add('forced promotion', () => this.#promote('forced'))
  }

  wake(): void {
    for (const task of this.#tasks) task.wake()
  }

  stop(): void {
    for (const task of this.#tasks) task.stop()
    this.source.close()
  }

  async status(): Promise<FullStatus> {
    await within(this.#context.host.timers, SOURCE_WAIT_MS, this.#readRanges(), undefined)
    const reportOf = await readReports(this.#context, this.source.definition.name)
    const findings = [...this.#failures.values(), ...[...this.#findings.values()].flat(), ...this.#groups.findings]
    const { definition } = this.source
    const { waitingFor } = this.#promotion
    const obstacles = new Map(
      Array.from(this.#promotion.obstacles, ([id, all]) => [id, unaccepted(definition, id, all)]),
    )
    const groups = copiedGroups(this.#context, definition)
      .map(({ id }) => id)
      .sort()
    const observed = { definition, reportOf, rangeOf: this.#rangeOf, waitingFor, obstacles, findings, groups }
    this.lastStatus = statusOf(this.#context, observed, this.#trend)
    this.#logLateRecords(this.lastStatus)
    const stopping = [...obstacles.values()].flat().flatMap(({ type, name }) => (type === 'group' ? name : []))
    return { ...this.lastStatus, mentionedGroups: [...this.#groups.mentionedIds, ...stopping] }
  }

  #logLateRecords({ name: mirror, topics }: MirrorStatus): void {
    for (const { name: topic, partitions } of topics) {
      if (this.#lateTopics.has(topic) || partitions.every(({ lateCount }) => lateCount === 0)) continue
      this.#lateTopics.add(topic)
      this.#context.host.logger.warn('the source has records beyond the cut of a promoted topic', { mirror, topic })
    }
  }

  get #isFollowing(): boolean {
    const { isPaused, isPromoted, promotion } = this.source.definition
    return !isPaused && !isPromoted && promotion !== 'forced'
  }

  #add(job: string, step: () => Promise<number>): void {
    const { host } = this.#context
    const recorded = async (): Promise<number> => {
      try {
        const delayMs = await step()
        this.#failures.delete(job)
        return delayMs
      } catch (error) {
        this.#failures.set(job, { level: 'error', subject: job, message: problemOf(host.logger, error) })
        throw error
      }
    }
    const log = (): void => {
      const fields = { mirror: this.source.definition.name, job, problem: this.#failures.get(job)?.message }
      host.logger.warn('a job of a mirror keeps failing', fields)
    }
    const listing = { job: `mirror ${this.source.definition.name}: ${job}`, listsOwnFailures: true }
    this.#tasks.push(new Task(host, recorded, { ...listing, retry: RETRY, logFromMs: RETRY.maxMs, log }))
  }

  #forSize(intervalMs: number): number {
    const partitionCount = this.lastStatus?.topics.reduce((sum, { partitions }) => sum + partitions.length, 0) ?? 0
    return Math.max(intervalMs, partitionCount * REST_MS_PER_PARTITION)
  }

  #repeat(job: string, intervalMs: () => number, run: () => Promise<unknown>): void {
    const { clock } = this.#context.host
    let lastTookMs = 0
    this.#add(job, async () => {
      const startMs = clock.monotonic()
      await run()
      const tookMs = clock.monotonic() - startMs
      // A single slow run has waited for something, such as a new leader, and says nothing about the load.
      const restMs = REST_FACTOR * Math.min(tookMs, lastTookMs)
      lastTookMs = tookMs
      return Math.ceil(Math.min(MAX_REST_MS, Math.max(intervalMs(), restMs)))
    })
  }

  async #readRangesNow(): Promise<void> {
    const { metadata, host } = this.#context
    try {
      this.#rangeOf = await readSourceRanges(this.source, linkedTopics(metadata.image, this.source.definition))
      if (this.source.definition.isPromoted)
        this.#findings.set('topics', await findLeftBehind(this.#context, this.source))
      this.#failures.delete('source')
    } catch (error) {
      this.#rangeOf = NO_RANGES
      const level = this.source.definition.isPromoted ? 'note' : 'error'
      this.#failures.set('source', { level, subject: 'source', message: problemOf(host.logger, error) })
    }
  }

  #followTopics(): Promise<readonly MirrorFinding[]> {
    return this.#topicRounds.run(async () => {
      const { findings, failures } = await followTopics(this.#context, this.source)
      this.#findings.set('topics', [...failures, ...findings])
      return failures
    })
  }

  #followAcls(): Promise<void> {
    return this.#aclRounds.run(async () => {
      this.#findings.set('ACLs', await followAcls(this.#context, this.source, this.#groups.ids))
    })
  }

  #followQuotas(): Promise<void> {
    return this.#quotaRounds.run(async () => {
      this.#findings.set('quotas', await followQuotas(this.#context, this.source))
    })
  }

  /** The last list outlasts the source, because a standby needs it most when that is lost. */
  async #compareUsers(): Promise<void> {
    if (!this.source.definition.isPromoted) {
      const users = await readUsers(await this.source.client())
      if (!(users instanceof ClientError && users.isConnectionLoss)) this.#users = users
    }
    this.#findings.set('SCRAM users', await missingUsers(this.#context.local, this.#users))
  }

  async #copyRest(topics: readonly LinkedTopic[], isWholeMirror: boolean): Promise<void> {
    const subjects = new Set(topics.map(({ name }) => `topic ${name}`))
    await this.source.checkCurrent((name) => isWholeMirror || name === GROUP_TOPIC || subjects.has(`topic ${name}`))
    const failure = (await this.#followTopics()).find(({ subject }) => isWholeMirror || subjects.has(subject))
    if (failure !== undefined) throw new MirrorError('refused', `${failure.subject}: ${failure.message}`)
  }

  async #promote(kind: 'planned' | 'forced'): Promise<number> {
    await this.#context.catalog.sync()
    const wasDue = await (kind === 'forced' ? this.#promotion.advanceForced() : this.#promotion.advancePlanned())
    const isFinishing = this.source.definition.promotion === kind && (await this.#finish())
    if (kind === 'planned' && this.#promotion.hasStopped) return STOPPED_PROMOTION_MS
    return wasDue || isFinishing ? PROMOTION_MS : IDLE_PROMOTION_MS
  }

  /** Ends the promotion or the deletion of the whole mirror, once no topic is left. Resolves to whether that is due. */
  async #finish(): Promise<boolean> {
    const { catalog } = this.#context
    const { definition, isDefined } = this.source
    const { name, promotion, isPromoted, isDeleting } = definition
    if (!isDefined || (isPromoted && !isDeleting)) return false
    const { revision } = catalog.get(MIRRORS, name)!
    const isDone = async () => !linkedTopics(await currentImage(this.#context), definition).some(isUnpromoted)
    if (!(await isDone())) return true
    // The source may have topics that the mirror has not created yet.
    if (promotion === 'planned') await this.#copyRest([], true)
    if (!(await isDone())) return true
    if (!isDeleting) await catalog.write([put(MIRRORS, name, { ...definition, isPromoted: true }, revision)])
    else {
      const owned = OWNED_KINDS.flatMap((kind) =>
        catalog.list<unknown>(kind, `${name}/`).map(({ key }) => remove(kind, key, ANY_REVISION)),
      )
      for (const changes of batchesOf(owned)) await catalog.write([check(MIRRORS, name, revision), ...changes])
      await catalog.write([remove(MIRRORS, name, revision)])
    }
    return true
  }
}
