// A client for the SQS API of simulated nodes, which signs as an AWS SDK does.

import { authorizationOf, formatTime, sha256Hex } from '../../../../client/aws/signature-v4.ts'
import type { QueueCluster } from '../../queues/queue-cluster.ts'
import { type RestClient, type RestResponse, SERVICE_PORT } from '../../rest-client.ts'

export interface AccessKey {
  readonly access: string
  readonly secret: string
}

export interface Signing {
  readonly skewMs?: number
  readonly service?: string
  /** Added before the request is signed. */
  readonly headers?: Readonly<Record<string, string>>
  /** A header that the signature leaves out. */
  readonly unsigned?: string
  /** Sent instead of the body that is signed. */
  readonly sentBody?: string
}

export const REGION = 'eu-north-9'

export function signedHeaders(key: AccessKey, host: string, name: string, body: string, nowMs: number, how: Signing) {
  const time = formatTime(nowMs + (how.skewMs ?? 0))
  const headers = { host, 'x-amz-date': time, 'x-amz-target': `AmazonSQS.${name}`, ...how.headers }
  const signed = Object.entries(headers).filter(([header]) => header !== how.unsigned)
  const parts = { method: 'POST', path: '/', query: [], headers: signed, bodyHash: sha256Hex(body) }
  const scope = { time, region: REGION, service: how.service ?? 'sqs' }
  return { ...headers, authorization: authorizationOf(key.access, key.secret, scope, parts) }
}

/** For the query protocol. */
export function signedFormHeaders(
  key: AccessKey,
  method: string,
  url: URL,
  body: string,
  nowMs: number,
  service = 'sqs',
) {
  const time = formatTime(nowMs)
  const headers = { host: url.host, 'x-amz-date': time }
  const parts = {
    method,
    path: url.pathname,
    query: url.searchParams,
    headers: Object.entries(headers),
    bodyHash: sha256Hex(body),
  }
  return {
    ...headers,
    authorization: authorizationOf(key.access, key.secret, { time, region: REGION, service }, parts),
  }
}

/** The status, and the code that an SDK reports. */
export const errorOf = ({ status, headers }: RestResponse): string =>
  `${status} ${headers['x-amzn-query-error']?.replace(/^AWS\.SimpleQueueService\.|;.*/g, '')}`

export class SqsClient {
  readonly cluster: QueueCluster
  readonly rest: RestClient
  readonly key: AccessKey

  constructor(cluster: QueueCluster, rest: RestClient, key: AccessKey) {
    this.cluster = cluster
    this.rest = rest
    this.key = key
  }

  static async of(cluster: QueueCluster, rest = cluster.admin): Promise<SqsClient> {
    const { body } = await rest.expect(201, 'POST', '/v3.0/OS-CREDENTIAL/credentials', { credential: {} })
    return new SqsClient(cluster, rest, body.credential)
  }

  at(nodeId: number): SqsClient {
    return new SqsClient(this.cluster, this.rest.at(nodeId), this.key)
  }

  /** Does not advance the simulation. A string is sent as it is. */
  async begin(name: string, input: object | string = {}, how: Signing = {}): Promise<RestResponse> {
    const { nodeId, nodes } = this.rest
    const text = typeof input === 'string' ? input : JSON.stringify(input)
    const nowMs = nodes.node(nodeId).host.clock.now()
    const headers = signedHeaders(this.key, `node${nodeId}:${SERVICE_PORT}`, name, text, nowMs, how)
    const response = await this.rest.send('POST', '/', how.sentBody ?? text, { headers })
    return { ...response, body: JSON.parse(response.text) }
  }

  call(name: string, input?: object | string, how?: Signing): Promise<RestResponse> {
    return this.cluster.complete(this.begin(name, input, how))
  }

  /** Resolves to the result, and throws unless the call succeeds. */
  async ok(name: string, input?: object): Promise<RestResponse['body']> {
    const { status, text, body } = await this.call(name, input)
    if (status !== 200) throw new Error(`${name}: ${status} ${text}`)
    return body
  }

  async error(name: string, input?: object | string, how?: Signing): Promise<string> {
    return errorOf(await this.call(name, input, how))
  }

  /** A name that ends in `.fifo` makes a FIFO queue. */
  async createQueue(QueueName: string, attributes: object = {}): Promise<SqsQueue> {
    const Attributes = QueueName.endsWith('.fifo') ? { FifoQueue: 'true', ...attributes } : attributes
    return this.queue((await this.ok('CreateQueue', { QueueName, Attributes })).QueueUrl)
  }

  queue(QueueUrl: string) {
    const ok = (name: string, input: object = {}) => this.ok(name, { QueueUrl, ...input })
    const attributes = async (...AttributeNames: string[]) =>
      (await ok('GetQueueAttributes', { AttributeNames })).Attributes
    const receive = async (input: object = {}): Promise<RestResponse['body'][]> =>
      (await ok('ReceiveMessage', { MaxNumberOfMessages: 10, ...input })).Messages ?? []
    return {
      url: QueueUrl,
      arn: `arn:aws:sqs:${REGION}:${QueueUrl.split('/').slice(-2).join(':')}`,
      ok,
      error: (name: string, input: object = {}) => this.error(name, { QueueUrl, ...input }),
      attributes,
      send: (MessageBody: string, input: object = {}) => ok('SendMessage', { MessageBody, ...input }),
      receive,
      bodies: async (input?: object) => (await receive(input)).map(({ Body }) => Body),
      /** Visible, not visible and delayed. */
      async counts() {
        const names = ['', 'NotVisible', 'Delayed'].map((suffix) => `ApproximateNumberOfMessages${suffix}`)
        return Object.values(await attributes(...names)).map(Number)
      },
    }
  }
}

export type SqsQueue = ReturnType<SqsClient['queue']>
