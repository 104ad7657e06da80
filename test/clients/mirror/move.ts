// A whole move under load, by `milena mirrors`: first the consumers and then the producers, with kill -9 on both sides.

import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import { createTopic, describeTopic } from '../../../client/admin/topics.ts'
import { eventually } from '../../harness/until.ts'
import { assertNone, type Content, checkRecords, checkTransactions, missing, PARTITIONS } from '../cluster/history.ts'
import { untilInSync } from '../cluster/servers.ts'
import { expect, refuse, sleep } from '../harness.ts'
import type { Run } from './case.ts'
import { type Kafka, MIRROR, type Target, type Version } from './clusters.ts'
import { assertSameConfigs, contentOf, offsetsOf, snapshotOf } from './contents.ts'
import { javaProgram, Movers, ORDERS, TRANSACTIONS } from './load.ts'
import { createOddTopics } from './odd-topics.ts'
import { PASSWORD } from './secured-source.ts'

/** A promotion ends about this long after the last record. */
const LAST_STEPS_MS = 800

export interface Move {
  readonly version: Version
  readonly source: Kafka
  readonly target: Target
  /** How `milena mirrors` names the source and its login. */
  readonly options?: readonly string[]
}

/** Resolves to the names of the topics. */
export async function move(run: Run, { version, source, target, options = ['--source', source.bootstrap] }: Move) {
  const { root, report, step } = run
  const load = new Movers(root, await javaProgram('Movers.java'))
  const topics = [ORDERS, TRANSACTIONS]
  // These are read before kill -9, after which Kafka may have forgotten a recent DeleteRecords.
  const oddTopics = new Map<string, unknown>()
  const crashBoth = () => Promise.all([source.crash(), target.crash()])
  await step('the source has its topics and its load', async () => {
    const configs = { 'retention.ms': '987654321', 'max.message.bytes': '2000000' }
    for (const name of topics) await createTopic(source.client, { name, partitions: PARTITIONS, configs })
    load.start('producers', source.bootstrap)
    load.start('consumers', source.bootstrap)
    for (const name of await createOddTopics(source, version)) oddTopics.set(name, await snapshotOf(source, name))
    topics.push(...oddTopics.keys())
    await load.untilProgress()
  })
  await step('check, create and describe succeed', async () => {
    for (const command of [
      ['check', ...options],
      ['create', MIRROR, ...options],
      ['describe', MIRROR],
    ]) {
      const output = await target.mirrors(...command)
      run.note(output)
      expect(output, command[0] === 'describe' ? /mirroring/ : new RegExp(`${topics.length} topics`))
      if (command[0] === 'check' && version === '2.3.1') expect(output, /timestamp.after.max.ms changes to 3600000/)
      refuse(output, new RegExp(PASSWORD), /no response to DescribeUserScramCredentials/, /Request\(processor/)
    }
  })
  await step('the group moves, and reads on from its offsets while the producers stay', async () => {
    await target.crash()
    await load.stop('consumers')
    const offsets = await offsetsOf(source, ORDERS)
    await eventually("the group's offsets arrive", async () =>
      isDeepStrictEqual(await offsetsOf(target, ORDERS), offsets),
    )
    load.start('consumers', target.bootstrap)
    await load.untilProgress()
  })
  await step('the mirror goes on after kill -9 of the source', async () => {
    await source.crash()
    await load.untilProgress()
  })
  await step(
    'one promote command outlasts kill -9 on both sides, and ends when the producers have stopped',
    async () => {
      const isPromoting = async () =>
        (await callMirrors(target.client, 'describe', { name: MIRROR })).state === 'promoting'
      const disturb = async () => {
        await eventually('the promotion begins', isPromoting)
        await crashBoth()
        await load.untilProgress()
        await load.stop('producers')
        await sleep(run.random.below(LAST_STEPS_MS))
        await target.crash()
      }
      const [output] = await Promise.all([target.mirrors('promote', MIRROR), disturb()])
      run.note(output)
      expect(output, new RegExp(`Promoted ${topics.length} topics`), new RegExp(`Copied groups: .*${ORDERS}`))
      await untilInSync(target.nodes)
    },
  )
  for (const topic of topics) {
    await report.check(`${topic} has the same offsets, timestamps, headers and configs`, async () => {
      assert.deepEqual(await snapshotOf(target, topic), oddTopics.get(topic) ?? (await snapshotOf(source, topic)))
      await assertSameConfigs(source, target, topic)
      assert.equal((await describeTopic(target.client, topic)).replicationFactor, target.nodes.length)
    })
  }
  // After kill -9, Kafka 4.4 can end a transaction without writing its markers, and the next marker then decides it. So
  // the transactions up to here must have the outcomes that the source shows, and not those that the client was told.
  const copied = await contentOf(source, TRANSACTIONS)
  load.history.committedTransactions.length = 0
  await step('the producers go on at the target, also after kill -9', async () => {
    load.start('producers', target.bootstrap)
    await load.untilProgress()
    await target.crash()
    await load.untilProgress()
    await load.stop('producers')
  })
  await verify(run, load, target, copied)
  return topics
}

async function verify({ report }: Run, load: Movers, target: Target, copied: Content): Promise<void> {
  const { history } = load
  await report.check('every acknowledged record is stored once, and none is read again after its commit', async () => {
    await load.until('reads all records', () => missing(history.acknowledged, history.read).length === 0)
    const content = await contentOf(target, ORDERS)
    checkRecords(history, content, true)
    assertNone('records were never acknowledged', missing(content, history.acknowledged))
  })
  await load.kill()
  await report.check('the committed transactions are whole, and the aborted ones are hidden', async () => {
    const last = String(history.committedTransactions.at(-1))
    const log = await eventually('the markers of the last commit are written', async () => {
      const content = await contentOf(target, TRANSACTIONS)
      return content.every((values) => [...values.values()].includes(last)) && content
    })
    const before = log.map((values, partition) => new Map([...values].slice(0, copied[partition]!.size)))
    const after = log.map((values, partition) => new Map([...values].slice(copied[partition]!.size)))
    assert.deepEqual(before, copied)
    checkTransactions(history, after)
  })
}
