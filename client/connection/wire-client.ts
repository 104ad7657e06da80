// A KafkaClient over sockets, for Milena and for Apache Kafka from 2.3 on.
//
// `send` uses the bootstrap addresses, so it works even where the advertised ones are wrong. It tries each address once
// and then fails, so that a mistyped address is reported at once. Advertised addresses are cached from every Metadata
// and FindCoordinator response.

import { type Address, formatAddress, NetworkError } from '../../host/network.ts'
import { abortable } from '../../host/scheduling/sleep.ts'
import { HANDSHAKE_FAILED } from '../../host/tls.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ClientError, type ClientErrorKind, checked, invalidArgument, rethrowEncodingError } from '../errors.ts'
import type { ClientHost, KafkaClient, RequestOptions } from '../kafka-client.ts'
import { canResend, containsCode, holdAndSleep, isReadOnly, Retries, retryAtCoordinator } from '../retries.ts'
import { neededKafka, neededVersion } from './needed-version.ts'
import { PeerClient, type PeerHost } from './peer-client.ts'
import { PeerError } from './peer-error.ts'
import type { PeerSecurity } from './peer-security.ts'
import { SaslClientError } from './sasl-login.ts'
import { peerSecurity, type WireSecurity } from './wire-security.ts'

export interface WireClientOptions {
  readonly bootstrap: readonly Address[]
  readonly security?: WireSecurity | undefined
  /** The default is `milena`. */
  readonly clientId?: string | undefined
  /** The default of RequestOptions.timeoutMs. */
  readonly timeoutMs?: number | undefined
}

/** An address, with the id of the broker that advertises it unless it is a bootstrap address. */
interface Target extends Address {
  readonly brokerId?: number
}

const MAX_CACHED_COORDINATORS = 10_000
const NO_TOPICS = { topics: [], allowAutoTopicCreation: false }

export class WireClient implements KafkaClient {
  readonly host: ClientHost & PeerHost
  readonly #options: WireClientOptions
  readonly #security: PeerSecurity
  /** By address. */
  readonly #peers = new Map<string, PeerClient>()
  readonly #brokers = new Map<number, Target>()
  /** Broker ids by group id. */
  readonly #coordinators = new Map<string, number>()
  /** Where `send` last got a response. */
  #preferred: Target | null = null
  #isClosed = false

  constructor(host: ClientHost & PeerHost, options: WireClientOptions) {
    if (options.bootstrap.length === 0) throw invalidArgument('no bootstrap address')
    this.host = host
    this.#options = options
    this.#security = peerSecurity(host, options.security ?? {})
  }

  async send<Name extends ApiName>(name: Name, request: RequestInputOf<Name>, options: RequestOptions = {}) {
    let response = await this.#toAny(name, request, options)
    // A broker in KRaft mode forwards to the controller. With ZooKeeper the client has to find it.
    const retries = new Retries(this.host)
    const mayNeedController = !isReadOnly(name) || name === 'ListPartitionReassignments'
    while (mayNeedController && containsCode(response, [ErrorCode.NOT_CONTROLLER])) {
      if (!(await retries.wait(options.signal))) break
      const { controllerId } = await this.#toAny('Metadata', NO_TOPICS, { signal: options.signal })
      if (controllerId >= 0) response = await this.toBroker(controllerId, name, request, options)
    }
    return response
  }

  async toBroker<Name extends ApiName>(
    brokerId: number,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<Name>> {
    if (!this.#brokers.has(brokerId)) await this.#toAny('Metadata', NO_TOPICS, { signal: options.signal })
    return await this.#toTarget(this.#targetOf(brokerId), name, request, options)
  }

  toGroupCoordinator<Name extends ApiName>(
    groupId: string,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<Name>> {
    return retryAtCoordinator(this.host, name, options.signal, async (isRetry) => {
      const cached = isRetry ? undefined : this.#coordinators.get(groupId)
      return await this.toBroker(cached ?? (await this.#findCoordinator(groupId, options)), name, request, options)
    })
  }

  /** For responses in pooled memory. The last Metadata response must have listed the broker. */
  peerOf(brokerId: number): PeerClient {
    return this.#peerAt(this.#targetOf(brokerId))
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return holdAndSleep(this.host, delayMs, signal)
  }

  close(): void {
    this.#isClosed = true
    for (const peer of this.#peers.values()) peer.close()
    this.#peers.clear()
  }

  #targetOf(brokerId: number): Target {
    const target = this.#brokers.get(brokerId)
    if (target !== undefined) return target
    const message = `broker ${brokerId} is down, or not part of the cluster`
    throw new ClientError(ErrorCode.BROKER_NOT_AVAILABLE, message, { kind: 'unreachable', brokerId })
  }

  async #findCoordinator(key: string, { signal }: RequestOptions): Promise<number> {
    const response = await this.#toAny('FindCoordinator', { key, coordinatorKeys: [key] }, { signal })
    const { nodeId, host, port } = checked(response.coordinators[0] ?? response, `group ${key}`)
    this.#brokers.set(nodeId, { brokerId: nodeId, host, port })
    if (this.#coordinators.size >= MAX_CACHED_COORDINATORS) this.#coordinators.clear()
    this.#coordinators.set(key, nodeId)
    return nodeId
  }

  async #toAny<Name extends ApiName>(name: Name, request: RequestInputOf<Name>, options: RequestOptions) {
    const targets = [this.#preferred ?? [], this.#options.bootstrap, [...this.#brokers.values()]].flat()
    const failures = new Map<string, ClientError>()
    for (const target of targets) {
      if (failures.has(formatAddress(target))) continue
      try {
        const response = await this.#toTarget(target, name, request, options)
        this.#preferred = target
        return response
      } catch (error) {
        if (!canResend(name, error)) throw error
        failures.set(formatAddress(target), error)
      }
    }
    const errors = [...failures.values()]
    const { errorCode, kind, address, cause } = errors[0]!
    throw new ClientError(errorCode, errors.map(({ message }) => message).join('; '), { kind, address, cause })
  }

  async #toTarget<Name extends ApiName>(
    target: Target,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions,
  ): Promise<ResponseOf<Name>> {
    options.signal?.throwIfAborted()
    const minVersion = Math.max(options.minVersion ?? 0, neededVersion(name, request))
    const sendOptions = { timeoutMs: this.#options.timeoutMs, ...options, minVersion }
    try {
      const response = await abortable(this.#peerAt(target).send(name, request, sendOptions), options.signal)
      // The name does not narrow the response's type.
      if (name === 'Metadata') this.#cacheBrokers(response as ResponseOf<'Metadata'>)
      return response
    } catch (error) {
      if (error instanceof PeerError) throw connectionError(error, target, neededKafka(name, minVersion))
      return rethrowEncodingError(error)
    }
  }

  #cacheBrokers({ brokers }: ResponseOf<'Metadata'>): void {
    this.#brokers.clear()
    for (const { nodeId, host, port } of brokers) this.#brokers.set(nodeId, { brokerId: nodeId, host, port })
  }

  #peerAt({ host, port }: Address): PeerClient {
    if (this.#isClosed) throw invalidArgument('the client is closed')
    const key = formatAddress({ host, port })
    const clientId = this.#options.clientId ?? 'milena'
    const peer = this.#peers.get(key) ?? new PeerClient(this.host, { host, port }, clientId, this.#security)
    this.#peers.set(key, peer)
    return peer
  }
}

function connectionError(error: PeerError, { host, port, brokerId }: Target, needed: string | null): ClientError {
  const address = { host, port }
  const [kind, errorCode] = classify(error)
  const detail = error.message.replace(`${host}:${port}: `, '')
  const where =
    brokerId === undefined
      ? formatAddress(address)
      : `broker ${brokerId} at its advertised address ${formatAddress(address)}`
  const message = kind === 'unreachable' ? `cannot connect to ${where}: ${detail}` : `${where}: ${detail}`
  const need = kind === 'unsupported' && needed !== null ? `this needs ${needed}: ` : ''
  return new ClientError(errorCode, need + message, { kind, address, brokerId, cause: error.cause ?? error })
}

function classify({ reason, cause }: PeerError): [ClientErrorKind, number] {
  if (cause instanceof SaslClientError) return ['authentication', ErrorCode.SASL_AUTHENTICATION_FAILED]
  if (cause instanceof NetworkError && cause.code === HANDSHAKE_FAILED) return ['tls', ErrorCode.NETWORK_EXCEPTION]
  if (reason === 'unsupported') return ['unsupported', ErrorCode.UNSUPPORTED_VERSION]
  if (reason === 'too large') return ['response', ErrorCode.MESSAGE_TOO_LARGE]
  if (reason === 'timeout') return ['timeout', ErrorCode.REQUEST_TIMED_OUT]
  return [reason === 'closed' ? 'closed' : 'unreachable', ErrorCode.NETWORK_EXCEPTION]
}
