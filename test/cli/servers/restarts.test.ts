// When a node that does not come up gets its earlier files and release back, and which servers and units are refused.

import assert from 'node:assert/strict'
import t from 'tap'
import { CommandFailure } from '../../../cli/failure.ts'
import { entriesOf } from '../../../cli/init/entries.ts'
import { awaitStart } from '../../../cli/servers/restarts.ts'
import { NodeExit, Service } from '../../../cli/servers/service.ts'
import { checkStart } from '../../../cli/servers/start-check.ts'

const NOW_S = 1_000_000
const NAME = 'server.properties'
const [OLD, NEW] = ['log.dirs=/a\n', 'log.dirs=/a,/b\n']

/** A server on which an interrupted command has changed the node's properties and its release. */
async function interrupted({ ageS = 60, uptimeS = 500_000, hasServed = false, files = { [NAME]: OLD }, ...facts }) {
  const { version = '0.9.0', held = NEW } = facts
  const fallback = { sinceS: NOW_S - ageS, files, digest: 'earlier' }
  const applied = JSON.stringify({ format: 1, revision: 'r', files: { [NAME]: entriesOf(NAME, NEW) }, fallback })
  const server = { hasServed, restarts: [] }
  async function run(script) {
    if (script.includes('systemctl stop')) server.restarts.push(script)
    if (script.includes('echo found')) return 'found\n'
    if (script.includes('setpriv')) return `file ${NAME} ${btoa(held)}\nfile .applied ${btoa(applied)}\n`
    if (script.includes('echo "version=')) return `version=${version}\n`
    if (script.includes('/proc/uptime')) return `${NOW_S}\n${uptimeS}.25 1.00\n`
    const release = script.includes('milena.previous') ? '0.8.0\nearlier\n' : ''
    return release + (script.includes(' serves ') && server.hasServed ? 'milena 0.9.0 serves\n' : '')
  }
  const directory = {
    root: 'prod',
    revisions: ['r'],
    files: { list: () => [NAME], read: () => NEW },
    warnings: new Set(),
  }
  const job = { directory, connectionTo: () => ({ run }), note() {}, until: () => Promise.reject(new NodeExit('x')) }
  const node = await new Service(job, { id: 1, host: 'mq' }).inspect()
  return { server, node, fail: () => assert.rejects(awaitStart(job, node, 'it serves'), CommandFailure) }
}

t.test('a node that has never served goes back', async (t) => {
  const { server, node, fail } = await interrupted({})
  await fail()
  t.equal(node.held.get(NAME), OLD)
  t.match(server.restarts, [/mv -T \/opt\/milena.previous \/opt\/milena\n/])
})

for (const [fact, state] of [
  ['days later, when the journal may have lost the start', { ageS: 3 * 86_400 }],
  ['after a boot', { uptimeS: 30 }],
  ['if the restart has succeeded', { hasServed: true }],
]) {
  t.test(`nothing goes back ${fact}`, async (t) => {
    const { server, node, fail } = await interrupted(state)
    t.equal(node.fallback, undefined)
    await fail()
    t.strictSame(server.restarts, [])
  })
}

t.test('a node that serves and then exits keeps its new log directory', async (t) => {
  const { server, fail } = await interrupted({})
  server.hasServed = true
  await fail()
  t.strictSame(server.restarts, [])
})

t.test("a fallback names only the folder's files", async (t) => {
  const { node } = await interrupted({ files: { [NAME]: OLD, 'a b': '', '../c': '', 'master.key': '' } })
  t.strictSame(node.fallback.files, { [NAME]: OLD })
})

t.test("the operator's own script is not run for a check", async (t) => {
  const check = (command) => {
    const replies = [`[Service]\nExecStart=${command}\n`, 'succeeded\n']
    return checkStart({ run: async () => replies.shift() }, new Map())
  }
  t.match(await check('/usr/local/bin/start-milena serve'), /does not run milena serve/)
  t.equal(await check('/opt/milena/bin/milena serve'), null)
})

t.test('a server before 0.8 is refused, and so is one that names a separate etcd', async (t) => {
  await t.resolves(interrupted({ version: '0.8.0' }))
  await t.rejects(interrupted({ version: '0.7.0' }), /node-1 on mq has release 0.7.0, but only servers of 0.8 or later/)
  await t.rejects(interrupted({ held: 'milena.etcd.endpoints=x' }), /must first move .* node-1 on mq has milena.etcd/)
})
