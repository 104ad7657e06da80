// A voter that catches up from a snapshot, whose rename over the former database a power failure then undoes.

import assert from 'node:assert/strict'
import { copyFileSync, linkSync, readdirSync, renameSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { eventually } from '../../harness/until.ts'
import { type Site, WAIT } from './site.ts'

/** A leader takes a snapshot after every 5,000 entries, and keeps the 5,000 before it. */
const ENTRY_COUNT = 10_100
const WRITERS = 101
const KEY = btoa('filler')

async function fillLog(site: Site, id: number): Promise<void> {
  const agent = new Agent({ keepAlive: true })
  const options = { agent, socketPath: `/proc/${site.memberPid(id)}/cwd/client:0`, path: '/v3/kv/put', method: 'POST' }
  const put = () =>
    new Promise((resolve, reject) => {
      const call = request(options, (response) => resolve(response.resume().statusCode === 200))
      call.on('error', reject).end(JSON.stringify({ key: KEY }))
    })
  const write = async () => {
    for (let count = 0; count < ENTRY_COUNT / WRITERS; count++) await eventually('a write to etcd', put, WAIT)
  }
  await Promise.all(Array.from({ length: WRITERS }, write)).finally(() => agent.destroy())
}

export function lostSnapshot(site: Site) {
  const inFolder = (name = '') => site.path(3, 'milena-quorum', 'etcd', 'member', 'snap', name)
  const version = async (id: number) => (await site.etcd(id, 'kv/range', { key: KEY })).kvs?.[0].version
  const duplicate = site.path(3, 'milena-quorum', 'duplicate.db')
  let received = ''
  const former = site.path(3, 'milena-quorum', 'former.db')
  return {
    'a voter that was away for long catches up from a snapshot': async () => {
      await site.start(1, 2, 3)
      await site.write('before')
      await site.stop('SIGTERM', 3)
      linkSync(inFolder('db'), former)
      await fillLog(site, 1)
      await site.start(3)
      await site.memberId(3)
      assert.equal(await version(3), await version(1))
    },
    'it makes a quorum with one other voter after a power failure has undone the rename': async () => {
      const [id, expected] = [await site.memberId(3), await version(1)]
      await site.stop('SIGKILL', 1, 2, 3)
      const records = readdirSync(inFolder()).filter((name) => name.endsWith('.snap'))
      assert.equal(records.length, 1)
      received = inFolder(`${records[0]!.split('-')[1]}.db`)
      copyFileSync(inFolder('db'), duplicate)
      renameSync(inFolder('db'), received)
      renameSync(former, inFolder('db'))
      // An earlier crash has interrupted a later snapshot, from another leader, before etcd had noted it in its log.
      const unnoted = (1_000_000).toString(16).padStart(16, '0')
      copyFileSync(inFolder(records[0]), inFolder(`${records[0]!.split('-')[0]}-${unnoted}.snap`))
      await site.start(2, 3)
      assert.equal(await site.memberId(3), id)
      assert.equal(await version(3), expected)
    },
    'a snapshot that has arrived twice replaces a good database, and the log brings back the rest': async () => {
      await site.etcd(3, 'kv/put', { key: KEY })
      const [id, expected] = [await site.memberId(3), await version(3)]
      await site.stop('SIGTERM', 2, 3)
      renameSync(duplicate, received)
      await site.start(1, 3)
      await site.nodes.get(3)!.printed(/has installed a snapshot/, WAIT.limitMs)
      assert.equal(await site.memberId(3), id)
      assert.equal(await version(3), expected)
    },
  }
}
