// Extreme but well-formed input to every route of a real node with a small heap. The node responds, and lives.
//
//   SEED=7 ROUNDS=50 npm test -- test/service/extreme/routes.slow.ts

import t from 'tap'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { DMS_ERROR } from '../../../service/http/failure.ts'
import { DEFAULT_MAX_BODY_SIZE } from '../../../service/http/route.ts'
import { ORDER, ROOT_USER } from '../../clients/instances/inside/fixture.ts'
import { signedAs } from '../../clients/instances/inside/signed.ts'
import type { Operation } from '../generated-requests.ts'
import { MIB } from './batches.ts'
import { CappedNode } from './node.ts'
import { ExtremeRequests, FILLERS, type Known } from './requests.ts'

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31))
/** The places in the body, and the parameters, that are tried at each path. */
const ROUNDS = Number(process.env['ROUNDS'] ?? 5)
const LARGEST_BODY_SIZE = 8 * MIB
const random = new SeededRandom(seed)
process.stderr.write(`extreme requests: SEED=${seed}\n`)

const node = await CappedNode.start(['milena.instances.max.per.project=1'])
t.teardown(async () => {
  process.stderr.write(node.slowest())
  await node.stop()
})
const { api } = node.service
const instance = await api.create(ORDER)
const queue = await api.ok('POST', '/queues', { name: 'known', redrive_policy: 'enable', max_consume_count: 1 })
const { groups } = await api.ok('POST', `/queues/${queue.id}/groups`, { groups: [{ name: 'known' }] })
const { user } = await api.ok('POST', '/v3/users', { user: { name: 'known', password: 'A-password-1' } })
const { project } = await api.ok('POST', '/v3/projects', { project: { name: 'known' } })
await api.ok('POST', '/milena/v1/topics', { name: 'known' })
await api.ok('POST', `/instances/${instance.instance_id}/topics`, { id: 'known', partition: 1 })

const VALUES: Readonly<Record<string, string>> = {
  project_id: api.projectId,
  user_id: user.id,
  queue_id: queue.id,
  group_id: groups[0].id,
  instance_id: instance.instance_id,
  engine: 'kafka',
  topic: 'known',
  topics: 'known',
  partition: '0',
}
const IDS: Readonly<Record<string, string>> = { users: user.id, projects: project.id, domains: 'default' }
const known: Known = (name, path) => {
  if (name === 'offset') return path.includes('{offset}') ? '0' : undefined
  if (name === 'time_wait') return '1'
  return name === 'id' ? IDS[path.split('/')[2]!] : VALUES[name]
}

/** HTTP access takes no token. */
function call(method: string, target: string, body?: string) {
  const [, rest] = /^\/instances\/[\w-]{36}\/v1\/topic\/([\w/]+\?[\w=&]*)$/.exec(target) ?? []
  if (rest === undefined) return node.call(method, target, body)
  return node.timed(`${method} ${target.slice(0, 200)} ${body?.slice(0, 120)}`, async () => {
    const response = await signedAs(instance.rest_connect_address, ROOT_USER)(method, rest, body)
    return { status: response.status, json: () => response.body }
  })
}

/** The document does not have the limit, but the refusal of a larger body names it. */
async function maxBodySizeOf(method: string, target: string): Promise<number> {
  for (const size of [DEFAULT_MAX_BODY_SIZE, LARGEST_BODY_SIZE]) {
    const response = await call(method, target, '?'.repeat(size + 1))
    const { code, error_msg: message = '' } = response.status === 400 ? response.json() : { code: 0 }
    const [, limit] = /exceeds (\d+) bytes/.exec(message) ?? []
    if (limit !== undefined && (code ?? DMS_ERROR.tooLarge) === DMS_ERROR.tooLarge) return Number(limit)
  }
  return DEFAULT_MAX_BODY_SIZE
}

const { paths } = (await node.call('GET', '/openapi.json?flat=true')).json()
const operations = Object.entries<Record<string, Operation>>(paths).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, operation]) => ({ path, method: method.toUpperCase(), operation })),
)
// What removes or stops a resource comes last, the innermost first, so that the other operations find it.
const rank = ({ method, path }: (typeof operations)[number]) =>
  method === 'DELETE' || /action$|restart|extend/.test(path) ? 1000 - path.length : 0

await t.test('every route responds to extreme parameters and bodies', async (t) => {
  let successCount = 0
  let largeCount = 0
  for (const { path, method, operation } of operations.sort((a, b) => rank(a) - rank(b))) {
    const requests = new ExtremeRequests(random, known, path, operation)
    const send = async (target: string, body?: string) => {
      // This member would end the token of the test.
      const harmless = path.endsWith('/token-key/rotate') ? body?.replaceAll('true', 'null') : body
      if ((await call(method, target, harmless)).status < 300) successCount++
    }
    const names = operation.parameters
      .map(({ name }) => name)
      .filter(() => random.chance(ROUNDS / operation.parameters.length))
    await Promise.all(names.map((name) => send(requests.target(name), requests.ordinaryBody())))
    if (operation.requestBody === undefined) continue
    const maxSize = await maxBodySizeOf(method, requests.target())
    if (maxSize > DEFAULT_MAX_BODY_SIZE) largeCount++
    for (const body of requests.bodies(maxSize).slice(0, ROUNDS)) await send(requests.target(), body())
  }
  t.ok(operations.length > 300, `${operations.length} operations`)
  t.ok(largeCount >= 10, `${largeCount} of them take large bodies`)
  t.ok(successCount >= 30, `${successCount} requests succeed, so they reach the handlers`)
})

await t.test('imports respond to extreme lines', async (t) => {
  const { id } = await api.ok('POST', '/queues', { name: 'imports' })
  await api.ok('POST', '/milena/v1/topics', { name: 'imports' })
  const targets = [`/v2/${api.projectId}/queues/${id}/messages/import`, '/milena/v1/topics/imports/messages/import']
  for (const filler of FILLERS) {
    const member = random.pick(['value', 'key', 'headers', 'timestamp', 'unknown'])
    const line = `{"value":1,"${member}":${filler(LARGEST_BODY_SIZE - 100)}}`
    t.equal((await node.call('POST', random.pick(targets), line)).status, 400)
  }
  const headers = Array.from({ length: 1000 }, (_, index) => `"${index.toString(36)}":0`)
  const lines = `{"value":1,"headers":{${headers}}}\n`.repeat(1000)
  t.equal((await node.call('POST', random.pick(targets), lines)).json().count, 1000)
})

await t.test('the audit log of all that can be read', async (t) => {
  t.equal((await node.call('GET', '/milena/v1/audit/events?limit=200')).status, 200)
  t.equal((await node.call('GET', `/v2.0/${api.projectId}/system/trace?limit=200`)).status, 200)
})
