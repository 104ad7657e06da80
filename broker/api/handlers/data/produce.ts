// Produce (0), v0–13. KIP-98 (idempotence), KIP-467 (record errors, v8), KIP-951 (current leader, v10), KIP-516 (topic
// ids, v13). Before v3 a request may carry messages of formats 0 and 1, which are converted.
//
// produce/produce.ts appends and waits; this handler adds quotas and leader hints. acks=0 gets no response: on an error
// its connection is closed, so that the client notices.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import type { ProduceRequest } from '../../../../protocol/messages/data/produce.ts'
import type { Acceptance } from '../../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../../storage/log/log-config.ts'
import type { ProducedTopic } from '../../../data/produce/delayed-produce.ts'
import { Produce } from '../../../data/produce/produce.ts'
import { BATCHES_SINCE } from '../../../data/produce/produced-records.ts'
import type { SchemaReason } from '../../../data/produce/schema-refusals.ts'
import { confirmGaps } from '../../../data/produce/sequence-gaps.ts'
import { truncated } from '../../../network/clients/client.ts'
import { harmsRegistry, REGISTRY_TOPIC_REASON } from '../../../security/acl/registry-topic.ts'
import type { Services } from '../../services.ts'
import { type Call, deferredHandler, NOT_THROTTLED } from '../handler.ts'
import { currentLeader, leaderEndpoints } from './current-leader.ts'
import { chargeConversion, knownToOldClients } from './old-clients.ts'
import { deniedTopics } from './produce-access.ts'
import { USUAL_PRODUCE_ERRORS } from './usual-errors.ts'

/** The client id for repairing Kafka's internal topics. Anyone can claim it, so it needs Write like any other. */
const ADMIN_CLIENT_ID = '__admin_client'
const NOWHERE: readonly never[] = []

class ProduceCall extends Produce {
  readonly #services: Services
  readonly #call: Call<'Produce'>
  readonly #transactionalId: string | null
  readonly #requestNumber: number
  /** A request that is refused for the broker's bandwidth must not deepen the debt. */
  readonly isOverBandwidth: boolean

  constructor(services: Services, call: Call<'Produce'>, { acks, transactionalId }: ProduceRequest) {
    super(services, acks, call.apiVersion)
    this.#services = services
    this.#call = call
    this.#transactionalId = transactionalId
    this.#requestNumber = call.refusedPartitions?.nextRequestNumber() ?? 0
    this.isOverBandwidth = services.quotas.bandwidth?.produce.isExhausted === true
  }

  protected override mayWriteInternal(topic: string): boolean {
    if (isReservedTopic(topic)) return this.#services.router.proofs.accepts(this.#transactionalId)
    return this.#call.clientId === ADMIN_CLIENT_ID
  }

  protected override async upConvert(messages: Uint8Array, config: LogConfig): Promise<Acceptance> {
    const converter = await this.#services.oldFormats.converter()
    return await converter.produced(messages, config, (ms) => chargeConversion(this.#services, this.#call, ms))
  }

  protected override onSchemaRefusal(topic: string, reason: SchemaReason): void {
    const { clientId, principal, clientHost, listener } = this.#call
    this.#services.schemaValidation.refusals.add(topic, reason, {
      clientId: clientId && truncated(clientId),
      softwareName: null,
      softwareVersion: null,
      user: truncated(principal),
      address: clientHost.replace(/^\//, ''),
      listener,
    })
  }

  protected override onCrowded(): void {
    this.#call.pauseConnection?.()
  }

  protected override awaitHead(): void {
    this.#call.whenHead(this)
  }

  protected override onBug(): void {
    this.#call.close()
  }

  protected override onDone(): void {
    const { responses } = this
    const isFine = isGood(responses)
    const { refusedPartitions } = this.#call
    if (!isFine || refusedPartitions?.isEmpty === false) {
      refusedPartitions?.review(this.#requestNumber, responses, this.#services.host.clock.monotonic())
    }
    // Refused partitions are reviewed first, because a later request may end while the leadership is being confirmed.
    if (isFine || this.acks === 0) this.#respond(isFine)
    else confirmGaps(this.#services, responses, () => this.#respond(false))
  }

  #respond(isFine: boolean): void {
    const { responses } = this
    if (!isFine && hasFailed(responses)) this.#services.requestMetrics.failedProduces++
    if (!isFine) explainRegistryDenial(this.#services, responses)
    this.#call.diskMs = this.diskMs
    this.#call.replicationMs = this.replicationMs
    const isOld = this.#call.apiVersion < BATCHES_SINCE
    if (isOld && !isFine) replaceUnknownErrors(responses)
    const { produce: quota } = this.#services.quotas
    const size = this.isOverBandwidth ? 0 : this.#call.requestSize
    const throttleTimeMs = quota === null ? NOT_THROTTLED : quota.record(this.#call.quotaClient, size)
    if (this.acks === 0) {
      // As in Kafka, acks=0 is exempt from the request quota. The time of a conversion is not.
      const muteMs = isOld ? Math.max(throttleTimeMs, this.#call.requestThrottleMs()) : throttleTimeMs
      if (muteMs > 0) this.#call.mute(muteMs)
      if (isFine) this.#call.respondWithNothing()
      else this.#call.close({ responses, throttleTimeMs })
    } else {
      const nodeEndpoints = isFine ? NOWHERE : nameLeaders(responses, this.#services, this.#call)
      this.#call.respond({ responses, throttleTimeMs, nodeEndpoints })
    }
  }
}

export const produce = deferredHandler('Produce', (services, request, call) => {
  const produce = new ProduceCall(services, call, request)
  produce.start(request, produce.isOverBandwidth ? allThrottled(request) : deniedTopics(services, request, call))
})

const allThrottled = ({ topicData }: ProduceRequest) =>
  new Map(topicData.map((topic) => [topic, ErrorCode.THROTTLING_QUOTA_EXCEEDED]))

/** Adds leader hints to partitions that are not led here, and returns the leaders' endpoints. */
function nameLeaders(responses: readonly ProducedTopic[], services: Services, { listener }: Call<'Produce'>) {
  const leaderIds = new Set<number>()
  for (const { name, topicId, partitionResponses } of responses) {
    for (const response of partitionResponses) {
      if (response.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) continue
      response.currentLeader = currentLeader(services, name, topicId, response.index)
      leaderIds.add(response.currentLeader.leaderId)
    }
  }
  return leaderEndpoints(services, listener, leaderIds)
}

/** No ACL would help, which the error code alone suggests. */
function explainRegistryDenial(
  { authorizer, metadata: { image } }: Services,
  responses: readonly ProducedTopic[],
): void {
  for (const { name, topicId, partitionResponses } of responses) {
    const topic = name || image.topics.byId(topicId)?.name || ''
    if (!harmsRegistry(image, authorizer.registryTopic, 'Produce', 'write', topic)) continue
    for (const response of partitionResponses) {
      if (response.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) response.errorMessage = REGISTRY_TOPIC_REASON
    }
  }
}

function replaceUnknownErrors(responses: readonly ProducedTopic[]): void {
  for (const { partitionResponses } of responses) {
    for (const response of partitionResponses) response.errorCode = knownToOldClients(response.errorCode)
  }
}

function hasFailed(responses: readonly ProducedTopic[]): boolean {
  return responses.some(({ partitionResponses }) =>
    partitionResponses.some(({ errorCode }) => !USUAL_PRODUCE_ERRORS.has(errorCode)),
  )
}

function isGood(responses: readonly ProducedTopic[]): boolean {
  for (let topic = 0; topic < responses.length; topic++) {
    const { partitionResponses } = responses[topic]!
    for (let index = 0; index < partitionResponses.length; index++) {
      if (partitionResponses[index]!.errorCode !== ErrorCode.NONE) return false
    }
  }
  return true
}
