// Members that hang, lose their sockets or have damaged data, and what an operator sees of them.

import assert from 'node:assert/strict'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually } from '../../harness/until.ts'
import { expect, refuse, run } from '../harness.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const LONG_WAIT = { limitMs: 180_000 }
const HEAD = { key: btoa('/milena/default/head') }

/** Runs a command of `milena` against node 1, whatever its result. */
export async function milena(site: Site, ...words: string[]) {
  const env = { HOME: site.root, XDG_CONFIG_HOME: site.root }
  const child = new MilenaProcess(['--bootstrap', `127.0.0.1:${site.clientPort(1)}`, ...words], { env })
  return { code: await child.exited(), output: child.output }
}

export const listed = (site: Site, problem: RegExp) =>
  eventually(`the problem ${problem}`, async () => problem.test((await milena(site, 'problems')).output), LONG_WAIT)

const inSync = async (id: number) => (await fetch(`http://127.0.0.1:${sparePort(id)}/in-sync`)).text()
const database = (site: Site, id: number) => site.path(id, 'milena-quorum', 'etcd', 'member', 'snap', 'db')
const wasReplaced = (site: Site, id: number) => existsSync(site.path(id, 'milena-quorum', 'etcd.replaced'))

/** Changes one bit of each occurrence, in place, so that a running member sees it too. */
function flipBit(site: Site, id: number, text: string): void {
  const [bytes, file] = [readFileSync(database(site, id)), openSync(database(site, id), 'r+')]
  assert.ok(bytes.includes(text), `the database has ${text}`)
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
    writeSync(file, Uint8Array.of(bytes[at + text.length - 1]! ^ 1), 0, 1, at + text.length - 1)
  }
  closeSync(file)
}

async function replaces(site: Site, id: number, damage: () => unknown): Promise<void> {
  const before = await site.memberId(id)
  await damage()
  await eventually('a new member', async () => (await site.memberId(id)) !== before, LONG_WAIT)
  assert.ok(wasReplaced(site, id))
}

export const health = (site: Site) => ({
  'a frozen member fails /in-sync, can-stop and describe at once, and is restarted': async () => {
    // A socket's address has room for about 100 bytes.
    site.path = (id, ...below) => join(site.root, 'long'.repeat(30), `data-${id}`, ...below)
    site.settings = (id) => ({ 'milena.http.listeners': `http://127.0.0.1:${sparePort(id)}` })
    await site.start(1, 2, 3)
    await site.write('needle')
    assert.equal(site.socketDirectory(3), site.path(3, 'milena-quorum', 'sockets'))
    await eventually('all vote', async () => (await milena(site, 'cluster', 'can-stop', '2')).code === 0, WAIT)
    const [id, pid] = [await site.memberId(3), site.memberPid(3)!]
    process.kill(pid, 'SIGSTOP')
    const [probe, canStop, described] = await Promise.all([
      inSync(3),
      milena(site, 'cluster', 'can-stop', '2'),
      milena(site, 'cluster', 'describe'),
    ])
    expect(probe, /^not voting: voter 3 /m)
    assert.equal(canStop.code, 1)
    expect(canStop.output, /Voters that are down: .*voter 3 at/)
    expect(described.output, /3 \(down\)/)
    await site.nodes.get(3)!.printed(/because it did not respond at its sockets/, WAIT.limitMs)
    assert.equal(await site.memberId(3), id)
    await eventually('it votes again', async () => (await inSync(3)) === 'in sync\n', WAIT)
  },
  'a voter with one wrong bit takes a new copy when it starts': async () => {
    await replaces(site, 3, async () => {
      await site.stop('SIGTERM', 3)
      flipBit(site, 3, 'needle')
      site.launch(3)
    })
    assert.ok(!readFileSync(database(site, 3)).includes('needld'))
    assert.ok(!wasReplaced(site, 1) && !wasReplaced(site, 2))
  },
  'a voter that was just killed is no follower': async () => {
    await site.stop('SIGKILL', 3)
    refuse((await milena(site, 'cluster', 'describe')).output, /3 \((follower|leader)\)/)
  },
  'a voter that waits to join is listed with its reason': async () => {
    site.wipe(3)
    const voters = `1@127.0.0.1:${sparePort(7)},2@127.0.0.1:${sparePort(8)},${site.voters([3])}`
    site.launch(3, { 'controller.quorum.voters': voters })
    await listed(site, new RegExp(`it does not vote \\(voter 1 at 127.0.0.1:${sparePort(7)}: .*ECONNREFUSED`))
  },
})

export const repairs = (site: Site) => ({
  'a member that loads slowly is not restarted, and a controller is not in sync until it votes': async () => {
    site.brokerIds = [1, 2]
    site.settings = (id) => ({
      'milena.http.listeners': `http://127.0.0.1:${sparePort(id)}`,
      'default.replication.factor': '2',
      'offsets.topic.replication.factor': '2',
    })
    await site.start(1, 2, 3)
    await site.write('needle')
    await site.stop('SIGTERM', 3)
    const [slow, etcd] = [join(site.root, 'slow'), (await run('which', ['etcd'])).trim()]
    mkdirSync(slow)
    writeFileSync(join(slow, 'etcd'), `#!/bin/sh\n[ "$1" = --version ] || sleep 25\nexec ${etcd} "$@"\n`, {
      mode: 0o755,
    })
    await site.launch(3, {}, { PATH: `${slow}:${process.env.PATH}` }).ready(WAIT.limitMs)
    expect(await inSync(3), /not voting: .*it is loading its data/)
    await eventually('it votes', async () => (await inSync(3)) === 'in sync\n', WAIT)
    refuse(site.nodes.get(3)!.output, /etcd process has stopped/)
  },
  'a member that only lacks a majority is not restarted': async () => {
    const pid = site.memberPid(1)
    await site.stop('SIGKILL', 2, 3)
    await sleep(25_000)
    assert.equal(site.memberPid(1), pid)
    await site.start(2, 3)
  },
  'the voters go on after all their sockets were deleted': async () => {
    for (const id of site.voterIds) await site.memberId(id)
    for (const id of site.voterIds) rmSync(site.socketDirectory(id), { recursive: true })
    for (const id of site.voterIds) await site.memberId(id)
    await site.write('after-cleaning')
  },
  'a running voter whose revisions drift takes a new copy': async () => {
    await replaces(site, 2, async () => {
      const head = Buffer.from((await site.etcd(2, 'kv/range', HEAD)).kvs[0].value, 'base64').toString()
      await eventually('etcd has written its database', () => readFileSync(database(site, 2)).includes(head), WAIT)
      // The transactions that compare this key now fail on this member alone.
      flipBit(site, 2, head)
      await site.write('drifting')
    })
    await site.checkWhole()
  },
  'the only good copy is kept against a majority with the same damage, which is listed': async () => {
    const before = await site.memberId(1)
    await site.stop('SIGTERM', 1, 2, 3)
    for (const id of [2, 3]) flipBit(site, id, 'needle')
    // Without voter 3 the controller is the node with the good copy.
    await site.start(1, 2)
    site.launch(3)
    await listed(site, /the copies of voter 1 and of voters 2, 3 differ/)
    assert.equal(await site.memberId(1), before)
    assert.ok(!wasReplaced(site, 1))
  },
})
