// When a program that does not come up gets its earlier files and release back, and which units are checked.

import assert from 'node:assert/strict'
import t from 'tap'
import { CommandFailure } from '../../../cli/failure.ts'
import { entriesOf } from '../../../cli/init/entries.ts'
import { awaitStart } from '../../../cli/servers/restarts.ts'
import { ProgramExit, Service } from '../../../cli/servers/service.ts'
import { checkStart } from '../../../cli/servers/start-check.ts'
import { isRunning } from '../../../cli/servers/unit.ts'

const NOW_S = 1_000_000
const NAME = 'server.properties'
const [OLD, NEW] = ['log.dirs=/a\n', 'log.dirs=/a,/b\n']

/** A server on which an interrupted command has changed the node's properties and its release. */
async function interrupted({ ageS = 60, uptimeS = 500_000, hasServed = false, files = { [NAME]: OLD } }) {
  const fallback = { sinceS: NOW_S - ageS, files, digest: 'earlier' }
  const applied = JSON.stringify({ format: 1, revision: 'r', files: { [NAME]: entriesOf(NAME, NEW) }, fallback })
  const server = { hasServed, restarts: [] }
  async function run(script) {
    if (script.includes('systemctl stop')) server.restarts.push(script)
    if (script.includes('echo found')) return 'found\n'
    if (script.includes('setpriv')) return `file ${NAME} ${btoa(NEW)}\nfile .applied ${btoa(applied)}\n`
    if (script.includes('/proc/uptime')) return `${NOW_S}\n${uptimeS}.25 1.00\n`
    const release = script.includes('milena.previous') ? '0.5.0\nearlier\n' : ''
    return release + (script.includes(' serves ') && server.hasServed ? 'milena 0.6.0 serves\n' : '')
  }
  const directory = { revisions: ['r'], files: { list: () => [NAME], read: () => NEW }, warnings: new Set() }
  const job = { directory, connectionTo: () => ({ run }), note() {}, until: () => Promise.reject(new ProgramExit('x')) }
  const node = await new Service(job, { program: 'node', node: { id: 1, host: 'mq' } }).inspect()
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
  const check = (program, command) => {
    const replies = [`[Service]\nExecStart=${command}\n`, 'succeeded\ncannot access data directory']
    return checkStart({ program, run: async () => replies.shift() }, new Map())
  }
  t.match(await check('node', '/usr/local/bin/start-milena serve'), /does not run milena serve/)
  t.match(await check('etcd', '/usr/local/bin/start-etcd /etc/etcd'), /does not run etcd/)
  t.equal(await check('node', '/opt/milena/bin/milena serve'), null)
  t.equal(await check('etcd', '/usr/bin/etcd $DAEMON_ARGS'), null)
  t.equal(await check('etcd', 'etcd --config-file /etc/etcd/etcd.yaml'), null)
})

t.test('a member that waits for a quorum is running, but not one that waits for its next attempt', async (t) => {
  const state = (sub, result) => `Result=${result}\nActiveState=activating\nSubState=${sub}\n`
  t.equal(isRunning('etcd', state('start', 'success')), true)
  t.equal(isRunning('etcd', state('auto-restart', 'timeout')), true)
  t.equal(isRunning('etcd', state('auto-restart', 'exit-code')), false)
  t.equal(isRunning('node', state('auto-restart', 'timeout')), false)
})
