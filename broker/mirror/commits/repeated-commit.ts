// A Flink job that starts from a savepoint repeats the commit of its last transaction, of which only the source's
// coordinator knows. That commit writes nothing here, and succeeds if both of these hold:
//
// - Wherever the transaction has written, its commit marker was copied before a planned promotion.
// - The request cannot mean a later transaction. Before transaction version 2 those have the same id and epoch, and
//   may have left no trace here, so the source has to confirm the commit. From version 2 on, a commit ends its epoch.
//
// A source that cannot be asked may be gone for good, so that error is final too. The job fails visibly, and its next
// start asks again.
//
// Each source numbers its own producers. If the records under a producer id come from several sources, each is asked,
// and only the records of the source that has given the id to this transactional id count.

import { ClientError, checked, hasCode } from '../../../client/errors.ts'
import type { RateLimitedLog } from '../../../host/logging/rate-limited-log.ts'
import { retry } from '../../../host/scheduling/retry.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { type EndRequest, failed, type ProducerResponse } from '../../coordinator/transaction/end-transaction.ts'
import { EPOCH_BUMP_VERSION } from '../../coordinator/transaction/transaction.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { type MirrorLink, mirrorLinks } from '../../metadata/mirrored-topics.ts'
import type { MirrorContext } from '../context.ts'
import { MIRRORS } from '../entries.ts'
import { isLinkOf } from '../links.ts'
import { problemOf } from '../problems.ts'
import { Source } from '../source.ts'
import { type Answer, FindCopiedMarkers } from './calls.ts'

/** Together they stay below the 30 s for which a client waits. */
const LEADER_TIMEOUT_MS = 15_000
const SOURCE_TIMEOUT_MS = 10_000
const BACKOFF = { firstMs: 100, maxMs: 1000 }
const TRANSACTION_KEY = 1

export const FLINK_STEPS = 'give each sink a new uid, and restore with --allowNonRestoredState'
const NEW_UID = `if all output of a Flink job's savepoint is here, ${FLINK_STEPS}`

interface Refusal {
  readonly errorCode: number
  readonly reason: string
  readonly remedy: string
}

/** How a transaction with the producer's id has ended in a partition. */
type Ending = Answer['endings'][number] & { readonly link: MirrorLink }

interface SourceResponse {
  /** The source has given the producer id to the transactional id. */
  readonly hasProducer: boolean
  /** Null if the source confirms the commit. */
  readonly refusal: Refusal | null
}

type MayWrite = (topic: string) => boolean

function unproven(reason: string, remedy = NEW_UID): Refusal {
  return { errorCode: ErrorCode.INVALID_PRODUCER_ID_MAPPING, reason, remedy }
}

const UNREADABLE: Refusal = {
  errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  reason: 'a mirrored partition cannot be read',
  remedy: 'bring all partitions of the mirrored topics online; the producer retries',
}

const FENCED: Refusal = {
  errorCode: ErrorCode.PRODUCER_FENCED,
  reason: "the source has raised the producer's epoch",
  remedy: "Flink logs this and continues; check that all output of the job's savepoint is here",
}

const isPlanned = ({ state, isForced }: MirrorLink): boolean => state === 'promoted' && !isForced

/** Only the topics that the caller may write to are looked at. */
export async function repeatCommit(
  context: MirrorContext,
  log: RateLimitedLog,
  request: EndRequest,
  mayWrite: MayWrite,
): Promise<ProducerResponse> {
  const { transactionalId, producerId } = request
  const outcome = await prove(context, request, mayWrite)
  if (typeof outcome === 'number') return { errorCode: ErrorCode.NONE, producerId, producerEpoch: outcome }
  const { errorCode, reason, remedy } = outcome
  const error = errorName(errorCode)
  log.write('warn', "a commit of a mirror's source is not confirmed", error, { transactionalId, error, reason, remedy })
  return failed(errorCode)
}

/** Resolves to the producer's epoch after the commit. */
async function prove(context: MirrorContext, request: EndRequest, mayWrite: MayWrite): Promise<number | Refusal> {
  const { configs, topics } = context.metadata.image
  const links = mirrorLinks(configs)
  const writable = [...links.keys()].filter(mayWrite).flatMap((name) => topics.byName(name) ?? [])
  if (!writable.some(({ name }) => isPlanned(links.get(name)!))) {
    return unproven('no topic that the producer may write to has had a planned promotion')
  }
  const found = await readEndings(context, request, writable)
  if (found === null) return UNREADABLE
  if (found.length === 0) return unproven('no records of it were copied, or producer.id.expiration.ms has passed')
  const endings = found.map((ending) => ({ ...ending, link: links.get(topics.byId(ending.topicId)!.name)! }))
  const bySource = [...Map.groupBy(endings, ({ link }) => link.sourceClusterId).values()]
  if (bySource.length === 1) return await judge(request, endings, () => askSource(context, endings[0]!.link, request))
  const sources = await Promise.all(
    bySource.map(async (own) => ({ own, response: await askSource(context, own[0]!.link, request) })),
  )
  const owners = sources.filter(({ response }) => response.hasProducer)
  // Without a single owner, any of the sources may be the producer's, so all of them have to prove the commit.
  const candidates = owners.length === 1 ? owners : sources
  const { response } = candidates.find((one) => one.response.refusal !== null) ?? candidates[0]!
  const ownEndings = candidates.flatMap(({ own }) => own)
  return await judge(request, ownEndings, async () => response)
}

/** `ask` is called only if the markers alone prove nothing. */
async function judge(
  request: EndRequest,
  endings: readonly Ending[],
  ask: () => Promise<SourceResponse>,
): Promise<number | Refusal> {
  if (!endings.every(({ link }) => isPlanned(link)))
    return unproven('one of its topics has not had a planned promotion')
  if (!endings.every(({ isCommitted }) => isCommitted)) return unproven('its last marker here is not its commit')
  const { producerEpoch, clientVersion } = request
  if (endings.every(({ markerEpoch }) => markerEpoch === producerEpoch)) return (await ask()).refusal ?? producerEpoch
  // As at the source: to an older request, a raised epoch is that of another producer.
  const isOwn = clientVersion >= EPOCH_BUMP_VERSION && endings.some(({ endsEpoch }) => endsEpoch)
  return isOwn ? producerEpoch + 1 : FENCED
}

/** Null if any partition cannot tell. */
async function readEndings(
  { privateCalls }: MirrorContext,
  { producerId, producerEpoch }: EndRequest,
  topics: readonly TopicImage[],
) {
  const all = topics.flatMap(({ id, partitions }) =>
    partitions.map(({ leader }, index) => ({ topicId: id, index, leader })),
  )
  const byLeader = Map.groupBy(all, ({ leader }) => leader)
  const answers = await Promise.all(
    Array.from(byLeader, ([leader, partitions]) =>
      privateCalls.toBroker(leader, FindCopiedMarkers, { producerId, producerEpoch, partitions }, LEADER_TIMEOUT_MS),
    ),
  )
  return answers.every((answer) => answer?.isComplete) ? answers.flatMap((answer) => answer!.endings) : null
}

function withoutProducer(reason: string, remedy?: string): SourceResponse {
  return { hasProducer: false, refusal: unproven(reason, remedy) }
}

async function askSource(context: MirrorContext, link: MirrorLink, request: EndRequest): Promise<SourceResponse> {
  const { host, catalog } = context
  const definition = catalog.get(MIRRORS, link.mirror)?.value
  if (definition === undefined || !isLinkOf(link, definition)) return withoutProducer('its mirror is deleted')
  const unasked = (problem: string) =>
    withoutProducer(
      `the source cannot be asked: ${problem}`,
      `start the job again when the source responds; or, ${NEW_UID}`,
    )
  const source = new Source(context, definition)
  try {
    const options = { ...BACKOFF, deadlineMs: host.clock.monotonic() + SOURCE_TIMEOUT_MS, isRetried: mayPass }
    const asking = retry(host, options, () => askCoordinator(source, request))
    return (await within(host.timers, SOURCE_TIMEOUT_MS, asking, null)) ?? unasked('it does not respond')
  } catch (error) {
    const isOld = error instanceof ClientError && error.kind === 'unsupported'
    return isOld
      ? withoutProducer('the source lacks DescribeTransactions (Kafka 3.0)')
      : unasked(problemOf(host.logger, error))
  } finally {
    source.close()
  }
}

const mayPass = (error: unknown): boolean =>
  (error instanceof ClientError && error.isConnectionLoss) ||
  hasCode(error, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR)

async function askCoordinator(source: Source, request: EndRequest): Promise<SourceResponse> {
  const { transactionalId, producerId, producerEpoch } = request
  // This rejects if the source's address has been switched to another cluster.
  await source.topics([])
  const client = await source.client()
  const key = { key: transactionalId, keyType: TRANSACTION_KEY }
  const { nodeId } = checked(await client.send('FindCoordinator', key, { maxVersion: 3 }), transactionalId)
  const described = await client.toBroker(nodeId, 'DescribeTransactions', { transactionalIds: [transactionalId] })
  const [last] = described.transactionStates
  const isKnown = last !== undefined && last.errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND
  const hasProducer = isKnown && checked(last, transactionalId).producerId === producerId
  const isLastCommit = hasProducer && last.transactionState === 'CompleteCommit' && last.producerEpoch === producerEpoch
  const refusal = isLastCommit
    ? null
    : unproven('the source does not have it as the last commit of its transactional id')
  return { hasProducer, refusal }
}
