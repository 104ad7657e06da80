// A client for the REST API of simulated nodes.
//
//   const nodes = await Nodes.start(3, SERVICE)
//   const admin = await RestClient.logIn(nodes)
//   const { status, body } = await admin.at(2).call('GET', `/v2/${admin.projectId}/queues`)

import './preload.ts'
import type { SimulatedHttp } from '../../host/simulated/http.ts'
import type { Nodes } from '../harness/nodes.ts'

export const ADMIN_PASSWORD = 'password of the admin'
export const SERVICE_PORT = 9292
export const SERVICE = {
  'milena.service.listeners': `http://:${SERVICE_PORT}`,
  'milena.service.admin.password': ADMIN_PASSWORD,
  'milena.service.password.cost': '1',
}

export interface RestResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly text: string
  /** The parsed JSON; null if there is none. */
  readonly body: ReturnType<typeof JSON.parse>
}

export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>
  readonly from?: string
  readonly signal?: AbortSignal
  /** The body arrives when this resolves. */
  readonly arrival?: Promise<unknown>
}

export const loginBody = (name: string, password: string, scope?: unknown) => ({
  auth: {
    identity: { methods: ['password'], password: { user: { name, password, domain: { name: 'Default' } } } },
    scope,
  },
})

export class RestClient {
  readonly nodes: Nodes
  readonly nodeId: number
  readonly token: string
  readonly projectId: string
  readonly userId: string

  constructor(nodes: Nodes, nodeId = 1, { token = '', projectId = '', userId = '' } = {}) {
    this.nodes = nodes
    this.nodeId = nodeId
    this.token = token
    this.projectId = projectId
    this.userId = userId
  }

  static async logIn(nodes: Nodes, name = 'admin', password = ADMIN_PASSWORD, project = 'default') {
    const login = loginBody(name, password, { project: { name: project } })
    const { headers, body } = await new RestClient(nodes).expect(201, 'POST', '/v3/auth/tokens', login)
    const token = headers['X-Subject-Token']!
    return new RestClient(nodes, 1, { token, projectId: body.token.project.id, userId: body.token.user.id })
  }

  /** The same credentials at another node. */
  at(nodeId: number): RestClient {
    return new RestClient(this.nodes, nodeId, this)
  }

  /** Does not advance the simulation. A body that is a string or bytes is sent as it is. */
  async send(method: string, target: string, body?: unknown, options: CallOptions = {}): Promise<RestResponse> {
    const http = this.nodes.node(this.nodeId).host.http as SimulatedHttp
    const json = typeof body === 'string' ? body : (JSON.stringify(body) ?? '')
    const bytes = body instanceof Uint8Array ? body : Buffer.from(json)
    const response = await http.call(SERVICE_PORT, {
      method,
      target,
      headers: {
        host: `node${this.nodeId}:${SERVICE_PORT}`,
        // Otherwise `/` is the console, which is bundled in real time while virtual time races ahead.
        accept: 'application/json',
        'x-auth-token': this.token,
        ...options.headers,
      },
      body: options.arrival?.then(() => bytes) ?? bytes,
      peer: { host: options.from ?? '10.0.0.1', port: 50_000 },
      signal: options.signal,
    })
    const text = Buffer.concat(response.body).toString()
    const isJson = text !== '' && response.headers['Content-Type'] === 'application/json'
    return { status: response.status, headers: response.headers, text, body: isJson ? JSON.parse(text) : null }
  }

  call(method: string, target: string, body?: unknown, options?: CallOptions): Promise<RestResponse> {
    return this.nodes.simulation.complete(this.send(method, target, body, options))
  }

  /** Throws unless the response has this status. */
  async expect(status: number, method: string, target: string, body?: unknown): Promise<RestResponse> {
    const response = await this.call(method, target, body)
    if (response.status !== status) throw new Error(`${method} ${target}: ${response.status} ${response.text}`)
    return response
  }

  /** For an administrator: creates a user with a role in a project, and the project if necessary, and logs it in. */
  async addUser(name: string, role: string, project = 'default'): Promise<RestClient> {
    await this.call('POST', '/v3/projects', { project: { name: project } })
    const [{ id }] = (await this.expect(200, 'GET', `/v3/projects?name=${project}`)).body.projects
    const password = `password of ${name}`
    const { user } = (await this.expect(201, 'POST', '/v3/users', { user: { name, password } })).body
    await this.expect(204, 'PUT', `/v3/projects/${id}/users/${user.id}/roles/${role}`)
    return RestClient.logIn(this.nodes, name, password, project)
  }

  /** Links REST users to the Kafka logins of their names. */
  async link(...names: string[]): Promise<void> {
    for (const name of names) {
      const [{ id }] = (await this.expect(200, 'GET', `/v3/users?name=${encodeURIComponent(name)}`)).body.users
      await this.expect(200, 'PUT', `/v3/users/${id}/kafka-link`)
    }
  }
}
