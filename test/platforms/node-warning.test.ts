// What `npm run release` says about its Node. The real npm asks a registry that this test serves.

import assert from 'node:assert/strict'
import { execSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import t from 'tap'
import { nodeWarning } from '../../scripts/platform-packages.ts'

const VERSIONS = ['24.9.0', '24.10.1', '24.9.5', '24.11.0-rc.1', '26.1.0']

t.test('the warning names the newest Node of the same line, or says that it is unknown', async (t) => {
  const versions = Object.fromEntries(VERSIONS.map((version) => [version, { name: 'node', version }]))
  const registry = createServer((_, response) => {
    response.end(JSON.stringify({ name: 'node', 'dist-tags': { latest: '26.1.0' }, versions }))
  })
  await once(registry.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => registry.close())
  const url = `http://127.0.0.1:${registry.address().port}/`
  delete process.env['NPM_CONFIG_REGISTRY']
  Object.assign(process.env, { npm_config_registry: url, npm_config_noproxy: '127.0.0.1' })
  assert.equal(execSync('npm config get registry', { encoding: 'utf8' }).trim(), url)
  t.match(await nodeWarning('24.9.0'), /Node 24\.9\.0, but 24\.10\.1 exists/)
  t.equal(await nodeWarning('24.10.1'), null)
  registry.on('connection', (socket) => socket.destroy())
  t.match(await nodeWarning('24.10.1'), /could not find out whether Node 24 has a later version: .*ECONNRESET/)
})
