// What an operator's commands store. The release begins each job, and this checkout finishes it.

import assert from 'node:assert/strict'
import { cpSync, globSync, readFileSync, rmSync } from 'node:fs'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { callMirrors, promoteMirror } from '../../../client/admin/mirrors.ts'
import { alterQuotas, listQuotas } from '../../../client/admin/quotas.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { expect } from '../../clients/harness.ts'
import { type Side, sideAt } from '../../clients/mirror/clusters.ts'
import { assertServed } from '../../clients/served.ts'
import { eventually } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import type { Client } from '../client.ts'
import { read, resume } from '../workload.ts'
import { type Filled, fill, valuesOf } from './node-data.ts'
import { type Case, milena, withBroker } from './turns.ts'

/** The metadata's terms, its copies and the mark `set-back`. */
export const recovered: Case<Filled> = {
  since: 5,
  async write({ checkout }) {
    const filled = await withBroker(checkout, 'data', 'SIGTERM', fill)
    await milena(checkout, 'metadata', 'recover', '--from', 'log', 'log.dirs=data')
    return filled
  },
  check: ({ sessions, state }) =>
    withBroker(CURRENT, 'data', 'SIGTERM', async (client, bootstrap) => {
      assertServed(await read(client), state)
      expect(await milena(CURRENT, 'metadata', 'confirm', '-b', bootstrap), /Confirmed the restore/)
      await resume(client, sessions)
    }),
}

async function expectStray(_: Client, bootstrap: string): Promise<void> {
  expect(await milena(CURRENT, 'set-aside', 'list', '-b', bootstrap), /strays-0 .* stray/)
}

/** The log of another cluster's topic gets the note `milena-stray`. */
export const strayLog: Case<void> = {
  since: 5,
  async write({ checkout }) {
    for (const [data, topic] of Object.entries({ other: 'strays', data: 'orders' })) {
      await withBroker(checkout, data, 'SIGTERM', async (client) => {
        await client.createTopic(topic)
        await client.produce(topic, ['kept'])
      })
    }
    cpSync('other/strays-0', 'data/strays-0', { recursive: true })
    rmSync('other', { recursive: true })
    await withBroker(checkout, 'data', 'SIGTERM', expectStray)
    assert.equal(globSync('data/*/milena-stray').length, 1)
  },
  check: () => withBroker(CURRENT, 'data', 'SIGTERM', expectStray),
}

/** `cluster.json`, and `rendered.json`, by which an edit is told from what was rendered. */
export const initDirectory: Case<string[]> = {
  since: 3,
  async write({ checkout, number }) {
    await milena(checkout, 'init', 'single', 'a.test')
    if (number < 8) return ['single']
    await milena(checkout, 'init', 'voters', '--metadata', 'voters', 'a.test', 'b.test', 'c.test')
    return ['single', 'voters']
  },
  async check(directories) {
    for (const directory of directories) {
      const key = readFileSync(`${directory}/node-1/master.key`)
      await milena(CURRENT, 'init', directory, '--add', 'x.test', 'y.test')
      const last = globSync(`${directory}/node-*`).sort().at(-1)
      expect(readFileSync(`${last}/server.properties`, 'utf8'), /^advertised\.listeners=.*y\.test/m, /a\.test/)
      for (const node of [`${directory}/node-1`, last]) assert.deepEqual(readFileSync(`${node}/master.key`), key)
    }
  },
}

const GROUP = { id: 'billing', type: 'classic' } as const
const MIRROR = { name: 'move' }
const SOURCE = '127.0.0.1:19092'

function withMirror(checkout: string, use: (source: Side, target: Side) => Promise<void>): Promise<void> {
  const withTarget = () =>
    withBroker(checkout, 'target', 'SIGTERM', (_, bootstrap) => use(sideAt(SOURCE), sideAt(bootstrap)))
  return withBroker(checkout, 'source', 'SIGTERM', withTarget, [`listeners=PLAINTEXT://${SOURCE}`])
}

async function copyOrder(source: Side, { client }: Side, value: string): Promise<void> {
  const offset = (await produceRecords(source.client, 'orders', [{ value: Buffer.from(value) }]))[0]!.offset + 1n
  await setGroupOffsets(source.client, GROUP, [{ topic: 'orders', partition: 0, offset }])
  await eventually('the offset is copied', async () => (await groupOffsets(client, GROUP))[0]?.offset === offset)
  await eventually('the record is copied', async () => (await callMirrors(client, 'describe', MIRROR)).lag === 0)
}

const listsGroup = async ({ client }: Side) => (await callMirrors(client, 'describe', MIRROR)).groups?.length === 1

/** Expects whether the mirror lists groups and copies quotas, which release 0.4 cannot. */
export const mirror: Case<boolean> = {
  since: 4,
  async write({ checkout, number }) {
    await withMirror(checkout, async (source, target) => {
      await createTopic(source.client, { name: 'orders', partitions: 1 })
      await callMirrors(target.client, 'create', { ...MIRROR, settings: { source: [SOURCE] } })
      await copyOrder(source, target, 'first')
      if (number < 5) return
      await alterQuotas(source.client, { user: 'billing' }, { producer_byte_rate: 1_000_000 })
      await callMirrors(target.client, 'update', { ...MIRROR, settings: { groups: [GROUP.id], copiesQuotas: true } })
      await eventually('the group is listed', () => listsGroup(target))
      await eventually('the quota is copied', async () => (await listQuotas(target.client)).length === 1)
    })
    return number >= 5
  },
  check: (hasExtras) =>
    withMirror(CURRENT, async (source, target) => {
      const { client } = target
      await copyOrder(source, target, 'second')
      if (hasExtras) {
        await eventually('the group is still listed', () => listsGroup(target))
        // A mirror removes only a quota that its catalog entries list as copied.
        await alterQuotas(source.client, { user: 'billing' }, { producer_byte_rate: null })
        await eventually('the quota is removed', async () => (await listQuotas(client)).length === 0)
      }
      await promoteMirror(client, MIRROR)
      await eventually(
        'the promotion',
        async () => (await callMirrors(client, 'describe', MIRROR)).state === 'promoted',
      )
      assert.deepEqual(await valuesOf(target, 'orders'), ['first', 'second'])
    }),
}
