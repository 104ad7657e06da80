// A broker process with the REST service, logged in, and the queues that the cases work on.

import { freePorts } from '../../test/clients/brokers.ts'
import { logIn, type Session, serviceProperties } from '../../test/clients/dms/session.ts'
import { Admin } from '../load/admin.ts'
import { BrokerProcess } from '../load/broker.ts'
import { produce, usual } from '../load/produce.ts'
import { HttpConnection, httpRequest } from './http-connection.ts'

/** A queue with one group, as REST and as the Kafka wire name them. Paths are below the project. */
export interface Queue {
  readonly path: string
  readonly groupPath: string
  readonly topic: string
  readonly topicId: string
  readonly partitions: number
  readonly groupId: string
}

export class Service {
  readonly broker: BrokerProcess
  readonly address: string
  readonly session: Session

  private constructor(broker: BrokerProcess, address: string, session: Session) {
    this.broker = broker
    this.address = address
    this.session = session
  }

  static async start(settings: readonly string[] = [], checkout?: string, volume?: string): Promise<Service> {
    const address = `127.0.0.1:${await freePorts(1)}`
    const options = { settings: [...serviceProperties(address), ...settings], checkout, volume }
    const broker = await BrokerProcess.started('milena', options)
    return new Service(broker, address, await logIn(address))
  }

  connect(): Promise<HttpConnection> {
    return HttpConnection.open(this.address)
  }

  /** Runs `step` `count` times in all, on `width` connections at once. */
  async inParallel(width: number, count: number, step: (connection: HttpConnection) => Promise<unknown>) {
    let left = count
    const work = async (): Promise<void> => {
      const connection = await this.connect()
      while (left-- > 0) await step(connection)
      connection.close()
    }
    await Promise.all(Array.from({ length: width }, work))
  }

  /** Resolves to the milliseconds from the start of the new process until it lists the queues. */
  async restart(signal: 'SIGTERM' | 'SIGKILL'): Promise<number> {
    await this.broker.stop(signal)
    const startedAt = performance.now()
    await this.broker.start()
    await this.session.untilServed()
    return performance.now() - startedAt
  }

  request(method: string, path: string, body?: unknown): Buffer {
    return httpRequest(method, `/v1.0/${this.session.projectId}${path}`, this.session.token, body)
  }

  async createQueue(name: string, mode = 'NORMAL', settings = {}): Promise<Queue> {
    const { path, topic } = await this.session.createQueue({ name, queue_mode: mode, ...settings })
    const groupId = await this.session.createGroup(path, { name: 'workers' })
    const admin = new Admin(this.broker.bootstrap)
    const request = { topics: [{ name: topic }], allowAutoTopicCreation: false }
    const { topicId, partitions } = (await admin.ask('Metadata', 12, request)).topics[0]!
    await admin.awaitLeaders(topic, partitions.length)
    admin.close()
    return { path, groupPath: `${path}/groups/${groupId}`, topic, topicId, partitions: partitions.length, groupId }
  }

  /** Sends at least `count` messages over the wire, with acks=all. Resolves to their number. */
  async fill({ topic, partitions }: Queue, shape: { count: number; recordSize: number; batchSize: number }) {
    const limits = { seconds: Number.POSITIVE_INFINITY, maxBytes: shape.count * shape.recordSize }
    const options = { ...usual, ...shape, ...limits, topic, partitions, acks: -1, connections: 1 }
    return (await produce(this.broker.bootstrap, options)).records ?? 0
  }
}
