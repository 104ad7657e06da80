// Simulated nodes whose instances have scripted processes in place of brokers.

import type { Properties } from '../../../broker/config/properties.ts'
import { type BrokerProcessOptions, HEARTBEAT_INTERVAL_MS } from '../../../host/broker-process.ts'
import { every } from '../../../host/scheduling/every.ts'
import { Nodes } from '../../harness/nodes.ts'
import { RestClient, SERVICE } from '../rest-client.ts'

export type Behaviour = 'well' | 'stopped' | 'blocked' | 'busy'

export class FakeBroker {
  readonly options: BrokerProcessOptions
  /** With the renewals. */
  properties: Properties
  behaviour: Behaviour = 'well'
  residentSize = 0
  isRunning = true
  readonly #end = Promise.withResolvers<string>()
  readonly ended = this.#end.promise
  #turnCount = 0
  #cpuMs = 0

  constructor(options: BrokerProcessOptions) {
    this.options = options
    this.properties = options.properties
  }

  renew(properties: Properties): void {
    this.properties = { ...this.properties, ...properties }
  }

  heartbeat(): void {
    if (!this.isRunning || this.behaviour === 'stopped') return
    if (this.behaviour === 'well') this.#turnCount++
    if (this.behaviour === 'busy') this.#cpuMs += HEARTBEAT_INTERVAL_MS
    this.options.onHeartbeat({ turnCount: this.#turnCount, cpuMs: this.#cpuMs, residentSize: this.residentSize })
  }

  stop(): void {
    this.kill()
  }

  kill(reason = 'it has ended'): void {
    this.isRunning = false
    this.#end.resolve(reason)
  }
}

export class FakeService {
  readonly nodes = new Nodes()
  /** In the order of their starts. */
  readonly brokers: FakeBroker[] = []
  /** What a new process does. Only one that is well becomes ready. */
  startsAs: Behaviour = 'well'
  api!: RestClient

  static async start(properties: Properties = {}): Promise<FakeService> {
    const service = new FakeService()
    await service.startNode(1, { ...SERVICE, ...properties })
    service.api = await RestClient.logIn(service.nodes)
    return service
  }

  async startNode(id: number, properties: Properties): Promise<void> {
    const { host } = this.nodes.node(id)
    const startBroker = async (options: BrokerProcessOptions) => {
      const broker = new FakeBroker(options)
      broker.behaviour = this.startsAs
      this.brokers.push(broker)
      host.disk.open(`${options.directory}/meta.properties`, 'write').close()
      every(host.timers, HEARTBEAT_INTERVAL_MS, () => broker.heartbeat())
      if (broker.behaviour === 'well') host.timers.after(100, options.onReady)
      return broker
    }
    Object.assign(host, { startBroker })
    await this.nodes.start(id, properties)
  }

  /** Resolves to a function that reads the instance's status and its reason. */
  async order(order: object = {}): Promise<() => Promise<[string, string | undefined]>> {
    const path = `/v2/${this.api.projectId}/instances`
    const open = 'access_user' in order ? {} : { ssl_enable: false }
    const { body } = await this.api.expect(200, 'POST', path, { name: 'orders', ...open, ...order })
    await this.run(2)
    return async () => {
      const shown = (await this.api.expect(200, 'GET', `${path}/${body.instance_id}`)).body
      return [shown.status, shown.status_reason]
    }
  }

  run(seconds: number): Promise<void> {
    return this.nodes.simulation.run(seconds * 1000)
  }
}
