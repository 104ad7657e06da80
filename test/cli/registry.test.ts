// Which schema registry a command calls, with which login, and how the registry's failures end the command.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import {
  optionalRegistryClient,
  registryClient,
  registryFailure,
  sourceRegistryClient,
} from '../../cli/connection/registry.ts'
import { Context } from '../../cli/context.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-registry-'))
const REPLIES = {
  '/missing': [404, '{"error_code":40401,"message":"Subject not found."}'],
  '/secret': [401, ''],
  '/moved': [302, '<html>'],
}
const server = createServer(({ url, headers }, response) => {
  const [status, text] = REPLIES[url] ?? [200, JSON.stringify({ url, login: headers.authorization ?? null, headers })]
  response.writeHead(status, { connection: 'close', location: '/' }).end(text)
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const url = `http://127.0.0.1:${server.address().port}`
t.teardown(() => {
  server.close()
  rmSync(directory, { recursive: true, force: true })
})

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text, { mode: 0o600 })
  return join(directory, name)
}

function contextWith(options, profile = {}) {
  process.env['MILENA_PROFILES_FILE'] = write(
    'profiles.json',
    JSON.stringify({ current: 'p', profiles: { p: profile } }),
  )
  return Object.assign(new Context(), { options })
}

const loginSent = async (options, profile) =>
  (await (await registryClient(contextWith(options, profile))).call('GET', '/')).login

await t.test('only the local broker has a default registry', async (t) => {
  t.equal((await registryClient(contextWith({}))).url, 'http://127.0.0.1:8081')
  t.equal(await optionalRegistryClient(contextWith({ bootstrap: '127.0.0.1:19092' })), null)
})

await t.test('a login goes only to the registry that it was saved for', async (t) => {
  const login = { 'registry-user': 'ada', 'registry-password': 'a:b' }
  const basic = `Basic ${btoa('ada:a:b')}`
  t.equal(await loginSent({}, { registry: url, ...login }), basic)
  t.equal(await loginSent({ registry: url }, { registry: `${url}/other`, ...login }), null)
  t.equal(await loginSent({ registry: url }, { user: 'ada', password: 'for the cluster' }), null)
  const commandConfig = write('client.properties', `schema.registry.url=${url}\nbasic.auth.user.info=ada:a:b`)
  t.equal(await loginSent({ commandConfig }, {}), basic)
  t.equal(await loginSent({ commandConfig, registry: `${url}/other` }, {}), null)
})

await t.test("an import's token goes with its logical cluster and identity pool, if the file has them", async (t) => {
  const sent = async (...lines: string[]) => {
    const source = await sourceRegistryClient(contextWith({}), url, write('source.properties', lines.join('\n')))
    const { headers } = await source.call('GET', '/')
    return [headers.authorization, headers['target-sr-cluster'], headers['confluent-identity-pool-id']]
  }
  const token = 'bearer.auth.token=abc'
  const more = ['bearer.auth.logical.cluster=lsrc-1', 'schema.registry.bearer.auth.identity.pool.id=pool-2']
  t.strictSame(await sent(token, ...more), ['Bearer abc', 'lsrc-1', 'pool-2'])
  t.strictSame(await sent(token), ['Bearer abc', undefined, undefined])
})

await t.test('each kind of failure has its exit code, and a redirect is not followed', async (t) => {
  const registry = await registryClient(contextWith({ registry: url }))
  const failures = await Promise.all(
    Object.keys(REPLIES).map((path) => registry.call('GET', path).catch(registryFailure)),
  )
  t.strictSame(
    failures.map(({ exitCode }) => exitCode),
    [5, 4, 3],
  )
  t.equal(failures[0].message, 'Subject not found.')
})
