// The administrator of a broker's REST service, for tests and benchmarks that set up queues and instances.

import { retried } from '../../harness/until.ts'

export const ADMIN_PASSWORD = 'Test-password-1'
const REQUEST_LIMIT_MS = 120_000

export const serviceProperties = (address: string): string[] => [
  `milena.service.listeners=http://${address}`,
  `milena.service.admin.password=${ADMIN_PASSWORD}`,
]

/** Of Cloud Eye's samples, for tests that wait for some. */
export const METRICS_PERIOD_MS = 2000
export const BRISK_METRICS = `milena.service.metrics.period.ms=${METRICS_PERIOD_MS}`

export const LOGIN = {
  auth: {
    identity: {
      methods: ['password'],
      password: { user: { name: 'admin', password: ADMIN_PASSWORD, domain: { name: 'default' } } },
    },
    scope: { project: { name: 'default', domain: { name: 'default' } } },
  },
}

/** Waits for a service that is starting. */
export function logIn(address: string): Promise<Session> {
  const url = `http://${address}`
  return retried(async () => {
    const response = await send(`${url}/v3/auth/tokens`, 'POST', '', LOGIN)
    const { token } = await bodyOf(response)
    return new Session(url, response.headers.get('x-subject-token') ?? '', token.project.id, token.user.id)
  })
}

export class Session {
  readonly url: string
  readonly token: string
  readonly projectId: string
  readonly #userId: string

  constructor(url: string, token: string, projectId: string, userId: string) {
    this.url = url
    this.token = token
    this.projectId = projectId
    this.#userId = userId
  }

  /** `path` is below the project. Resolves to the parsed body, and rejects unless the status is 2xx. */
  async call(method: string, path: string, body?: unknown, version = 'v1.0') {
    return bodyOf(await send(`${this.url}/${version}/${this.projectId}${path}`, method, this.token, body))
  }

  async untilServed(): Promise<void> {
    await retried(() => this.call('GET', '/queues'))
  }

  async createQueue(queue: object): Promise<{ path: string; topic: string }> {
    const { id } = await this.call('POST', '/queues', queue)
    return { path: `/queues/${id}`, topic: `k-${this.projectId}-${id}` }
  }

  /** Resolves to the group's id. */
  async createGroup(queuePath: string, group: object): Promise<string> {
    return (await this.call('POST', `${queuePath}/groups`, { groups: [group] })).groups[0].id
  }

  /** For an instance with TLS. Resolves when it runs. */
  async createInstance(order: object): Promise<{ path: string; bootstrap: string; authority: string }> {
    const path = `/instances/${(await this.call('POST', '/instances', order)).instance_id}`
    const bootstrap = await retried(async () => {
      const { status, kafka_private_connect_address: address } = await this.call('GET', path)
      if (status !== 'RUNNING') throw new Error(`the instance is ${status}`)
      return address
    })
    const response = await send(`${this.url}/v1.0/${this.projectId}${path}/certificate`, 'GET', this.token, undefined)
    return { path, bootstrap, authority: await textOf(response) }
  }

  async createProject(name: string): Promise<void> {
    await bodyOf(await send(`${this.url}/v3/projects`, 'POST', this.token, { project: { name } }))
  }

  async createAccessKey(): Promise<{ access: string; secret: string }> {
    const body = { credential: { user_id: this.#userId } }
    return (await bodyOf(await send(`${this.url}/v3.0/OS-CREDENTIAL/credentials`, 'POST', this.token, body))).credential
  }
}

function send(url: string, method: string, token: string, body: unknown): Promise<Response> {
  return fetch(url, {
    method,
    headers: { 'Content-Type': 'application/json', ...(token === '' ? {} : { 'X-Auth-Token': token }) },
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
  })
}

const bodyOf = async (response: Response) => JSON.parse((await textOf(response)) || 'null')

async function textOf(response: Response): Promise<string> {
  const text = await response.text()
  if (!response.ok) throw new Error(`${response.url}: ${response.status} ${text}`)
  return text
}
