// The Broker class of the library: start, stop, and what a caller may know. assembly.ts builds the parts.

/// <reference lib="esnext.disposable" preserve="true" />

import { type SqsEnvironment, sqsEnvironment } from '../../client/aws/sqs-environment.ts'
import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import { formatAddress } from '../../host/network.ts'
import type { OpenListener } from '../network/listeners.ts'
import { assemble, type BrokerFacts } from './assembly.ts'
import { embedded } from './embedded.ts'
import { checkNodeVersion } from './node-version.ts'
import { type BrokerOptions, ConfigError, readOptions } from './options.ts'
import { acceptProperties, startError } from './refusals.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'

/** The URL of the REST API, and an access key of `admin`. */
interface Access {
  readonly urls: string
  readonly accessKey: string
  readonly secretKey: string
}

export class Broker implements AsyncDisposable {
  readonly clusterId: string
  readonly nodeId: number
  /** The listeners for clients. */
  readonly listeners: readonly OpenListener[]
  /** Where /metrics, /healthz and /readyz are served; empty unless `milena.http.listeners` is set. */
  readonly httpListeners: readonly Address[]
  /** The URLs of the REST API, such as `http://127.0.0.1:9292`; empty unless `milena.service.listeners` is set. */
  readonly serviceUrls: readonly string[]
  /** The URLs of the schema registry; empty without the option `registry` or `milena.registry.listeners`. */
  readonly registryUrls: readonly string[]
  /** The environment variables with which an AWS SDK uses this broker; null without the option `sqs`. */
  readonly sqsEnvironment: SqsEnvironment | null
  /** Absolute paths of the data directories; empty when the data is in memory. */
  readonly logDirs: readonly string[]
  /** Resolves if the broker stops by itself: another process has its node.id, or it has lost the cluster's metadata. */
  readonly failure: Promise<Error>
  readonly #jobsAccess: Access | null
  readonly #host: Host
  readonly #shutdownHooks: ShutdownHook[]
  #stopping: Promise<void> | null = null

  /**
   * Resolves when the broker accepts requests. By default it listens on a free port of 127.0.0.1, and keeps its data
   * in memory unless `log.dirs` is set. Configuration warnings are written to stderr.
   * @throws ConfigError, DiskError, StorageFault or NetworkError for a problem that the caller can correct.
   */
  static async start(options: BrokerOptions = {}): Promise<Broker> {
    checkNodeVersion(process.versions.node)
    const given = readOptions(options)
    const { host, properties, isInMemory } = embedded(given)
    acceptProperties(host, given.properties)
    const shutdownHooks: ShutdownHook[] = []
    try {
      const facts = await assemble(host, properties, shutdownHooks, options.signal)
      const sqs = given.sqs ? await accessOf(facts, 'sqs') : null
      const jobs = given.jobs ? await accessOf(facts, 'jobs') : null
      return new Broker(isInMemory ? { ...facts, logDirs: [] } : facts, { sqs, jobs }, host, shutdownHooks)
    } catch (error) {
      await shutDown(host, shutdownHooks)
      throw startError(error)
    }
  }

  private constructor(
    facts: BrokerFacts,
    { sqs, jobs }: Record<'sqs' | 'jobs', Access | null>,
    host: Host,
    shutdownHooks: ShutdownHook[],
  ) {
    this.clusterId = facts.clusterId
    this.nodeId = facts.nodeId
    this.listeners = facts.listeners
    this.httpListeners = facts.httpListeners
    this.serviceUrls = facts.serviceUrls
    this.registryUrls = facts.registryUrls
    this.sqsEnvironment = sqs && sqsEnvironment(sqs.urls, sqs.accessKey, sqs.secretKey)
    this.#jobsAccess = jobs
    this.logDirs = facts.logDirs
    this.#host = host
    this.#shutdownHooks = shutdownHooks
    this.failure = facts.failure.then(async (error) => {
      await this.stop().catch((cause: unknown) => host.logger.error('the shutdown failed', { error: String(cause) }))
      return new ConfigError(error.message)
    })
  }

  /** HOST:PORT of the first advertised listener, for a client's bootstrap servers. */
  get bootstrap(): string {
    return formatAddress(this.listeners.flatMap(({ advertised }) => advertised ?? [])[0]!)
  }

  /** The option `connection` for the queues and workers of `milena/jobs`. Throws without the option `jobs`. */
  get jobsConnection(): Access {
    if (this.#jobsAccess === null) throw new ConfigError('jobsConnection needs Broker.start({ jobs: true })')
    return this.#jobsAccess
  }

  /** Shuts down cleanly, so that the next start needs no recovery. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= shutDown(this.#host, this.#shutdownHooks)
    return this.#stopping
  }

  /** Stops the broker at the end of the block that declares it with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

/** A broker on disk keeps its access key, so the environment stays valid if the port does. */
async function accessOf(facts: BrokerFacts, option: string): Promise<Access> {
  const { services, serviceUrls, whenSetUp } = facts
  const [url] = serviceUrls
  if (services === undefined || url === undefined)
    throw new ConfigError(`The option ${option} needs milena.service.listeners`)
  await whenSetUp?.()
  const { accessKeyOf } = await import('../../service/identity/access-keys.ts')
  const key = await accessKeyOf(services, 'admin', 'Broker.start')
  if (key === null) throw new ConfigError(`The option ${option} needs the REST user admin, which does not exist`)
  return { urls: url, accessKey: key.id, secretKey: key.secret }
}
