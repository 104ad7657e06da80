// The scenarios of transactions. Each transaction writes its number as a record, and as a group's offset. Consumers see
// both if it was committed, and neither otherwise. A transaction that will be aborted is open at the delivery.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import { GROUP, type Identity, produceBody, TOPIC } from '../../harness/transactional-client.ts'
import { committedBatches } from '../cluster/compacted-log.ts'
import { fetchedRecords } from '../fetched.ts'
import { LEADER_CHANGES } from './changes.ts'
import type { Scenario, Trial } from './every-message.ts'
import { fetchOffset } from './groups.ts'
import { isSuccess, type ScriptedCluster } from './scripted-cluster.ts'

const SUBJECTS = { coordinator: TRANSACTION_TOPIC, records: TOPIC, offsets: GROUP_TOPIC }

/** An `old` producer keeps its epoch across transactions; a `new` one does not (KIP-890). */
type Protocol = 'old' | 'new'
/**
 * The further work is that of the `same` producer, or of a `restarted` one that fences it. An `impatient` one aborts
 * if it still waits for a write.
 */
type Successor = 'same' | 'restarted' | 'impatient'

const VARIANTS: [keyof typeof SUBJECTS, Protocol, Successor][] = [
  ['coordinator', 'old', 'same'],
  ['coordinator', 'old', 'impatient'],
  ['coordinator', 'new', 'same'],
  ['coordinator', 'new', 'restarted'],
  ['records', 'old', 'same'],
  ['records', 'new', 'same'],
  ['records', 'new', 'restarted'],
  ['offsets', 'old', 'same'],
  ['offsets', 'new', 'restarted'],
]

export const TRANSACTION_SCENARIOS: Scenario[] = VARIANTS.map(([subject, protocol, successor]) => ({
  name: `transactions/${subject}/${protocol}/${successor}`,
  // Within one leader epoch, only the new protocol tells a late marker from the next one.
  changes: protocol === 'new' && subject === 'records' ? [...LEADER_CHANGES, 'timedOut'] : LEADER_CHANGES,
  prepare: (cluster) => prepare(cluster, SUBJECTS[subject], protocol, successor),
}))

async function prepare(cluster: ScriptedCluster, subject: string, protocol: Protocol, successor: Successor) {
  const committed: number[] = []
  let count = 0
  let producer = new Producer(cluster, protocol)
  let operation: Promise<unknown> = Promise.resolve()

  /** Resolves to false if the producer was fenced, after which the outcome is unknown. */
  async function commitOne(committer: Producer): Promise<boolean> {
    const number = ++count
    const isCommitted = (await committer.write(number)) && (await committer.end(true))
    if (isCommitted && !committed.includes(number)) committed.push(number)
    return isCommitted
  }

  const stableOffset = async () =>
    (await cluster.until('the offset is stable', () => fetchOffset(cluster, GROUP_TOPIC, TOPIC))).offset

  async function restart(): Promise<void> {
    producer = new Producer(cluster, protocol)
    await producer.init()
    const offset = await stableOffset()
    if (offset === count && !committed.includes(count)) committed.push(count)
  }

  async function check(): Promise<void> {
    assert.equal(await stableOffset(), committed.at(-1), 'the group has the offset of the last commit')
    const values = await cluster.until('all transactions end', () => readCommitted(cluster))
    assert.deepEqual(values, committed, `consumers read ${values}, and ${committed} were committed`)
  }

  cluster.subject = subject
  await cluster.runUntilSettled(cluster.createTopics(Object.values(SUBJECTS)))
  await cluster.runUntilSettled(producer.init().then(() => commitOne(producer)))
  return {
    operate: () => (operation = commitOne(producer)),
    async work(deliver) {
      if (successor === 'impatient' && producer.isWriting) {
        assert.ok(await producer.giveUp().end(false), 'the only producer aborts')
        await deliver()
        await check()
        return await restart()
      }
      if (successor === 'restarted') await restart()
      else await operation
      assert.ok(await producer.write(++count), 'the latest producer writes')
      await deliver()
      assert.ok(await producer.end(false), 'the latest producer aborts')
      assert.equal(await stableOffset(), committed.at(-1), 'an aborted transaction commits no offset')
      assert.ok(await commitOne(producer), 'the latest producer commits')
    },
    check,
  } satisfies Trial
}

/** Null while a transaction is open. */
async function readCommitted(cluster: ScriptedCluster): Promise<number[] | null> {
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }] }]
  const request = { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, topics, forgottenTopicsData: [] }
  const fetched = (await cluster.ask(TOPIC, 'Fetch', 11, request))?.responses[0]?.partitions[0]
  if (!isSuccess(fetched?.errorCode)) return null
  const { logEndOffset } = cluster.services(cluster.partitionOf(TOPIC).leader).replicas.partition(TOPIC, 0)!.log
  if (fetched!.lastStableOffset < logEndOffset) return null
  const records = fetchedRecords(Buffer.concat(committedBatches(fetched!).batches))
  return records.map(({ value }) => Number(String(Buffer.from(value!))))
}

const FENCED: ReadonlySet<number | undefined> = new Set([ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH])

/** It repeats each request until it succeeds. The methods resolve to false once it is fenced. */
class Producer {
  readonly #cluster: ScriptedCluster
  readonly #isOld: boolean
  #identity: Identity = { transactionalId: 'copier', producerId: -1n, producerEpoch: -1 }
  #sequence = 0
  #hasGivenUp = false
  /** It waits for the response to a record or an offset. */
  isWriting = false

  constructor(cluster: ScriptedCluster, protocol: Protocol) {
    this.#cluster = cluster
    this.#isOld = protocol === 'old'
  }

  init(): Promise<boolean> {
    const request = { ...this.#identity, transactionTimeoutMs: 600_000 }
    return this.#send(TRANSACTION_TOPIC, 'InitProducerId', 4, request, (response) => this.#adopt(response))
  }

  async write(number: number): Promise<boolean> {
    const [identity, isOld] = [this.#identity, this.#isOld]
    const records = produceBody(identity, this.#sequence++, String(number))
    const topics = [
      { name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: BigInt(number), committedMetadata: null }] },
    ]
    const offsets = { ...identity, groupId: GROUP, topics }
    const ofRecords = ({ responses }) => responses[0].partitionResponses[0].errorCode
    const ofOffsets = ({ topics }) => topics[0].partitions[0].errorCode
    if (isOld && !(await this.#addPartitions())) return false
    this.isWriting = true
    const isWritten =
      (await this.#send(TOPIC, 'Produce', isOld ? 11 : 12, records, ofRecords)) &&
      (await this.#send(GROUP_TOPIC, 'TxnOffsetCommit', isOld ? 4 : 5, offsets, ofOffsets))
    this.isWriting = false
    return isWritten
  }

  /** Ignores the responses that are still to come. Returns a producer with the same identity. */
  giveUp(): Producer {
    const same = new Producer(this.#cluster, this.#isOld ? 'old' : 'new')
    same.#identity = this.#identity
    this.#hasGivenUp = true
    return same
  }

  end(committed: boolean): Promise<boolean> {
    const request = { ...this.#identity, committed }
    if (this.#isOld) return this.#send(TRANSACTION_TOPIC, 'EndTxn', 4, request, ({ errorCode }) => errorCode)
    return this.#send(TRANSACTION_TOPIC, 'EndTxn', 5, request, (response) => this.#adopt(response))
  }

  async #addPartitions(): Promise<boolean> {
    const { transactionalId, producerId, producerEpoch } = this.#identity
    const request = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: TOPIC, partitions: [0] }],
    }
    const codeOf = (response) => response.resultsByTopicV3AndBelow[0].resultsByPartition[0].partitionErrorCode
    const ofGroup = { ...this.#identity, groupId: GROUP }
    return (
      (await this.#send(TRANSACTION_TOPIC, 'AddPartitionsToTxn', 3, request, codeOf)) &&
      (await this.#send(TRANSACTION_TOPIC, 'AddOffsetsToTxn', 3, ofGroup, ({ errorCode }) => errorCode))
    )
  }

  #adopt({ errorCode, producerId, producerEpoch }): number {
    if (errorCode !== ErrorCode.NONE) return errorCode
    this.#identity = { ...this.#identity, producerId, producerEpoch }
    this.#sequence = 0
    return errorCode
  }

  async #send(topic: string, name, version: number, request, codeOf: (response) => number): Promise<boolean> {
    let errorCode: number | undefined
    await this.#cluster.until(`${name} ends`, async () => {
      const response = await this.#cluster.ask(topic, name, version, request)
      errorCode = response === null ? undefined : codeOf(response)
      return this.#hasGivenUp || FENCED.has(errorCode) || isSuccess(errorCode)
    })
    return !this.#hasGivenUp && errorCode === ErrorCode.NONE
  }
}
