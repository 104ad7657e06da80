// A user of the REST API over HTTPS. Each call goes to any node, and some calls take a connection of their own.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import type { SeededRandom } from '../../host/simulated/random.ts'
import { eventually } from '../harness/until.ts'
import type { SoakCluster } from './cluster.ts'

const NEW_CONNECTION_CHANCE = 0.2
/** Half the lifetime of a token. */
const RENEWAL_MS = 60_000

export class RestUser {
  projectId = ''
  readonly #cluster: SoakCluster
  readonly #random: SeededRandom
  readonly #login: object
  #token = ''
  #renewAtMs = 0

  static async logIn(cluster: SoakCluster, random: SeededRandom, name = 'admin', project = 'default') {
    const user = new RestUser(cluster, random, name, project)
    await eventually(`${name} logs in`, () => user.#renew().then(() => true))
    return user
  }

  /** All users have the administrator's password. */
  private constructor(cluster: SoakCluster, random: SeededRandom, name: string, project: string) {
    this.#cluster = cluster
    this.#random = random
    const { password } = cluster.asAdmin.credentials
    const identity = { methods: ['password'], password: { user: { name, password } } }
    this.#login = { auth: { identity, scope: { project: { name: project, domain: { name: 'default' } } } } }
  }

  /** Resolves to the parsed body, and rejects unless the status is 2xx. */
  async call(method: string, path: string, body?: unknown) {
    if (performance.now() > this.#renewAtMs) await this.#renew()
    return (await this.#send(method, path, { 'X-Auth-Token': this.#token }, body)).body
  }

  async logOut(): Promise<void> {
    await this.#send('DELETE', '/v3/auth/tokens', { 'X-Auth-Token': this.#token, 'X-Subject-Token': this.#token })
  }

  async #renew(): Promise<void> {
    const { headers, body } = await this.#send('POST', '/v3/auth/tokens', {}, this.#login)
    this.#token = headers['x-subject-token']
    this.#renewAtMs = performance.now() + RENEWAL_MS
    this.projectId = body.token.project.id
  }

  async #send(method: string, path: string, headers: Record<string, string>, body?: unknown) {
    const url = this.#random.pick(this.#cluster.serviceUrls) + path
    const agent = this.#random.chance(NEW_CONNECTION_CHANCE) ? false : undefined
    const sent = request(url, { method, headers, agent, ca: this.#cluster.authority })
    const [response] = await once(sent.end(JSON.stringify(body)), 'response')
    const content = await text(response)
    assert.ok(response.statusCode < 300, `${method} ${url}: ${response.statusCode} ${content}`)
    return { headers: response.headers, body: JSON.parse(content || 'null') }
  }
}
