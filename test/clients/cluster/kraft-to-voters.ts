// A Kafka cluster with three voters becomes a Milena cluster from its unchanged files, while Java clients run. A first
// attempt is undone.
//
//   node --conditions=milena-source test/clients/cluster/kraft-to-voters.ts [--separate] [--lost] [--dynamic]
//
//   --separate   three controllers and two brokers, instead of three nodes with both roles
//   --lost       there is no first attempt, and one voter loses its directory before the move
//   --dynamic    Kafka's quorum is dynamic, and its bootstrap servers name only some of the voters

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { retried } from '../../harness/until.ts'
import { expect, run } from '../harness.ts'
import { jars } from '../java/kafka.ts'
import * as site from './kraft-site.ts'

const FLAG = { type: 'boolean' } as const
const { separate, lost, dynamic } = parseArgs({ options: { separate: FLAG, lost: FLAG, dynamic: FLAG } }).values
const BROKERS = separate ? [1, 2] : [1, 2, 3]
const VOTERS = separate ? [3, 4, 5] : BROKERS
const NODES = [...new Set([...BROKERS, ...VOTERS])]
/** A voter in both kinds of cluster, and no client's bootstrap server. */
const LAST_VOTER = 3
const OTHERS = NODES.filter((id) => id !== LAST_VOTER)

const kafka = site.kafkaOf(`${await jars('broker')}/*`)
let clients: site.Clients
let before: unknown

const onEach = (ids: readonly number[], work: (id: number) => Promise<unknown>) =>
  Promise.all(ids.map((id) => work(id)))
const directoryOf = (id: number) => join(site.root, `node${id}`)

const diskOf = (id: number) => `MilenaPeerDirectory0${id}A`
const entryOf = (id: number) => `${id}@${site.controllerAddress(id)}`

function formatOptions(id: number): string[] {
  if (!dynamic) return []
  if (!VOTERS.includes(id)) return ['--no-initial-controllers']
  return ['--initial-controllers', VOTERS.map((voter) => `${entryOf(voter)}:${diskOf(voter)}`).join()]
}

async function startKafka(id: number): Promise<void> {
  // The first node has a single address, as a single node has.
  const servers = VOTERS.filter((voter) => voter !== LAST_VOTER).slice(0, id === 1 ? 1 : 2)
  const listeners = {
    ...(BROKERS.includes(id) && { broker: site.brokerListeners(id) }),
    ...(VOTERS.includes(id) && { controller: `CONTROLLER://${site.controllerAddress(id)}` }),
  }
  site.configure(id, [
    `process.roles=${Object.keys(listeners)}`,
    `listeners=${Object.values(listeners)}`,
    dynamic
      ? `controller.quorum.bootstrap.servers=${servers.map(site.controllerAddress)}`
      : `controller.quorum.voters=${VOTERS.map(entryOf)}`,
    'metadata.log.max.record.bytes.between.snapshots=4000',
    ...site.commonProperties(id, BROKERS.length),
  ])
  await kafka.format(id, '--cluster-id=MilenaPeerKafkaBrokerA', ...formatOptions(id))
  await kafka.start(id)
}

/** A broker needs the controllers for a clean shutdown. */
async function stopAll(): Promise<void> {
  if (separate) await onEach(BROKERS, site.stop)
  await onEach(VOTERS, site.stop)
}

async function checkState(): Promise<void> {
  await site.untilInSync()
  assert.deepEqual(await site.describeState(), before)
}

const firstAttempt = {
  async "Milena refuses the directories of Kafka's voters, and changes nothing in them"() {
    await stopAll()
    await onEach(VOTERS, async (id) => {
      const files = () => run('find', [directoryOf(id), '-printf', '%p %m %s %T@\\n'])
      const untouched = await files()
      expect(await site.command(['serve', site.configOf(id)], 2), /must move first.*milena cluster move-from-kraft/)
      assert.equal(await files(), untouched)
    })
  },
  async 'Kafka runs again after an undo, although Milena has started on all nodes but one voter'() {
    await onEach(NODES, async (id) => expect(await site.move(id, ['--yes']), /is marked/))
    await kafka.assertRefusesToStart(LAST_VOTER)
    await onEach(OTHERS, (id) => site.startMilena(id, /waiting (to join|for) the voters/))
    await onEach(OTHERS, site.stop)
    await onEach(NODES, async (id) => expect(await site.move(id, ['--undo']), /can start with its old settings/))
    await onEach(NODES, kafka.start)
    await checkState()
  },
}

const steps = {
  async 'Kafka has topics, offsets, a user and ACLs'() {
    await onEach(NODES, startKafka)
    await site.createState()
    before = await site.describeState()
  },
  async 'a running node is checked, but not moved'() {
    expect(await site.move(1, ['--dry-run']), /Node 1 is ready/)
    expect(await site.move(1, ['--yes'], 1), /locked by another process/)
  },
  ...(!lost && firstAttempt),
  async 'the metadata moves, and no client fails'() {
    clients = await site.Clients.start()
    await clients.measure(async () => {
      if (lost) {
        await site.stop(LAST_VOTER, 'SIGKILL')
        rmSync(directoryOf(LAST_VOTER), { recursive: true })
      }
      await stopAll()
      if (lost) await onEach(OTHERS, (id) => site.move(id, ['--yes', `--without=${LAST_VOTER}`]))
      else await onEach(NODES, (id) => site.move(id, ['--yes']))
      await onEach(NODES, site.startMilena)
    })
  },
  async 'ids, offsets, users, ACLs, quotas, records and the open transaction have stayed'() {
    await checkState()
    await clients.verify()
  },
  ...(dynamic && {
    async "the quorum is dynamic, and has Kafka's voters"() {
      const rowOf = (id: number) => {
        const disk = lost && id === LAST_VOTER ? '' : diskOf(id)
        return new RegExp(`${id} +${site.controllerAddress(id)} +(leader|follower) +${disk}`)
      }
      await retried(async () => expect(await site.admin('cluster voters'), ...VOTERS.map(rowOf)))
      expect(await site.admin(`cluster voters remove ${LAST_VOTER} --dry-run`), /Would remove/)
    },
  }),
  async 'a voter cannot return to Kafka, and the others go on without it'() {
    const id = VOTERS[1]!
    await site.stop(id)
    expect(await site.move(id, ['--undo'], 1), /cannot go back/)
    await kafka.assertRefusesToStart(id)
    await site.admin('topics create later --replicas 2')
  },
  async 'all nodes start again from the same files'() {
    await stopAll()
    await onEach(NODES, site.startMilena)
    await checkState()
  },
}

await site.runSteps('from kraft to voters', steps)
