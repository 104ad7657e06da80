// What is wrong in a cluster. Any one broker collects the list from all.

import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ListProblems, type ProblemList } from '../../protocol/messages/cluster/list-problems.ts'
import { asClientError, ClientError, hasCode } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { hasProperty } from './configs.ts'
import { operatorCall } from './operator-call.ts'

/** Only Milena has this property. Apache Kafka would log the call as an error. */
const MARK = 'milena.flush.on.acks.all'
/** The broker may wait twice for another one that does not respond. */
const MIN_TIMEOUT_MS = 20_000
/** An isolated broker disconnects its clients, with pauses that grow from 4 s. The fourth is enough for any call. */
const MAX_DISCONNECTIONS = 4
/** Within this time the client notices that its idle connections have been closed too. */
const RECONNECT_MS = 200

/**
 * Asks the brokers in the order in which they respond, because without a controller a dead one stays in the metadata.
 * The list of a broker that reaches no other node counts only if no other broker responds.
 * Rejects with a ClientError of the kind `unsupported` if all of them are Apache Kafka.
 */
export async function listProblems(client: KafkaClient, brokerIds: readonly number[], timeoutMs = 0) {
  const calls = new Semaphore(1)
  let list: ProblemList | undefined
  const ask = async (brokerId: number): Promise<ProblemList> => {
    await refuseKafka(client, brokerId)
    await calls.run(async () => {
      if (list === undefined || isIsolated(list))
        list = await listAt(client, brokerId, Math.max(timeoutMs, MIN_TIMEOUT_MS))
    })
    // The calls take turns, so this waits for the brokers that have responded meanwhile.
    return await calls.run(async () => list!)
  }
  return await Promise.any(brokerIds.map(ask)).catch(({ errors }: AggregateError) => {
    const failures = errors.map(asClientError)
    const first = failures.find(({ kind }) => kind !== 'unsupported') ?? failures[0]
    throw first ?? new ClientError(ErrorCode.BROKER_NOT_AVAILABLE, 'no broker can be asked')
  })
}

/** As `listProblems`, for a view that has to agree with the list. Resolves to the error if the list cannot be had. */
export async function knownProblems(client: KafkaClient, brokerIds: readonly number[], timeoutMs = 0) {
  const list = await listProblems(client, brokerIds, timeoutMs).catch(asClientError)
  if (!(list instanceof ClientError)) return list.kinds
  return list.kind === 'unsupported' ? [] : list
}

const isIsolated = ({ kinds }: ProblemList): boolean => kinds.some(({ name }) => name === 'node_isolated')

async function listAt(client: KafkaClient, brokerId: number, timeoutMs: number): Promise<ProblemList> {
  for (let disconnectionCount = 0; ; disconnectionCount++) {
    const result = await operatorCall(client, brokerId, ListProblems, {}, { timeoutMs }).catch(asClientError)
    if (!(result instanceof ClientError)) return result
    const wasDisconnected = [result, result.cause].some((one) => one instanceof ClientError && one.kind === 'closed')
    if (!wasDisconnected || disconnectionCount === MAX_DISCONNECTIONS) throw result
    await client.sleep(RECONNECT_MS)
  }
}

/** A caller who may not read the broker's properties has to try the call. */
export async function refuseKafka(client: KafkaClient, brokerId: number): Promise<void> {
  try {
    if (await hasProperty(client, brokerId, MARK)) return
  } catch (error) {
    if (hasCode(error, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)) return
    throw error
  }
  const message = `broker ${brokerId} runs Apache Kafka, which has no list of problems`
  throw new ClientError(ErrorCode.UNSUPPORTED_VERSION, message, { kind: 'unsupported' })
}
