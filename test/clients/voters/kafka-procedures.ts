// Kafka's documented procedures for a dynamic quorum, with Kafka's tools, on Kafka and on Milena. Both must pass the
// same checks, and the tools must print the same or report the same error code. VERBOSE=1 shows what they print.
//
//   node --conditions=milena-source test/clients/voters/kafka-procedures.ts [--only kafka|milena] [PROCEDURE…]

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { retried } from '../../harness/until.ts'
import { usePinnedEtcd } from '../cluster/servers.ts'
import { expect, Report, refuse, sleep } from '../harness.ts'
import { serversOf } from './dynamic-site.ts'
import { BROKER, Quorum } from './kafka-quorum.ts'
import { WAIT } from './site.ts'

const THREE = [1, 2, 3]
const FIRST_DISKS = ['disk-1a', 'disk-2a', 'disk-3a']
const OTHER_DISK = 'MilenaPeerDirectory09A'
const JOINING = '--no-initial-controllers'

function standalone(quorum: Quorum) {
  const { site } = quorum
  // Milena shows the directory ids only of the nodes that can be added.
  const brokerDisk = quorum.isKafka ? 'disk-8a' : 'none'
  return {
    async 'a standalone controller is the only voter, and the other nodes observe'() {
      await quorum.format(1, '--standalone')
      for (const id of [2, 3, BROKER]) await quorum.format(id, JOINING)
      await quorum.start(1, 2, 3, BROKER)
      for (const via of [BROKER, 1, 2]) {
        await quorum.shows(via, ['disk-1a'], ['disk-2a', 'disk-3a', brokerDisk])
        await quorum.hasKraftVersion(1, via)
      }
    },
    async 'the last voter cannot be removed'() {
      expect(await quorum.remove(1, quorum.diskOf(1), BROKER), /^exit 1/)
    },
    async 'observers are added through a controller and through a broker'() {
      expect(await quorum.add(2, 3), /^exit 0: Added controller 2 with directory id disk-2a/)
      await quorum.shows(1, ['disk-1a', 'disk-2a'])
      expect(await quorum.add(3, BROKER), /^exit 0: Added controller 3/)
      await quorum.shows(BROKER, FIRST_DISKS, [brokerDisk])
    },
    async 'a voter, a node that does not run, an unknown voter and a downgrade are refused'() {
      await quorum.format(4, JOINING)
      for (const via of [BROKER, 2]) {
        expect(await quorum.add(2, via), /DuplicateVoterException/)
        expect(await quorum.remove(2, OTHER_DISK, via), /VoterNotFoundException/)
        expect(await quorum.remove(5, OTHER_DISK, via), /VoterNotFoundException/)
        expect(await quorum.features(via, 'downgrade', '--feature', 'kraft.version=0'), /^exit 1/)
        await quorum.features(via, 'upgrade', '--feature', 'kraft.version=1')
      }
      expect(await quorum.add(4, 2), /TimeoutException/)
      await quorum.shows(2, FIRST_DISKS)
    },
    async 'a disk is replaced: the former one is removed, and the new one is added'() {
      const former = quorum.diskOf(3)
      await quorum.kill(3)
      site.wipe(3)
      await quorum.format(3, JOINING)
      await quorum.start(3)
      expect(await quorum.remove(3, former, BROKER), /^exit 0: Removed +KRaft controller 3 with directory id disk-3a/)
      const add = async () => {
        quorum.outcomes.length = recordedCount
        expect(await quorum.add(3, BROKER), /^exit 0: Added controller 3 with directory id disk-3b/)
      }
      const recordedCount = quorum.outcomes.length
      // Kafka's leader refuses while it backs off from the node's former process.
      await (quorum.isKafka ? retried(add, WAIT) : add())
      await quorum.shows(BROKER, ['disk-1a', 'disk-2a', 'disk-3b'])
    },
    async 'the first voter is removed, and the others go on without it'() {
      expect(await quorum.remove(1, quorum.diskOf(1), BROKER), /^exit 0: Removed/)
      await quorum.shows(2, ['disk-2a', 'disk-3b'])
      await quorum.kill(1)
      await quorum.shows(BROKER, ['disk-2a', 'disk-3b'])
      await site.command(['topics', 'create', 'later', '-b', `127.0.0.1:${site.clientPort(BROKER)}`])
    },
    async 'milena doctor reviews the present voters, and not the bootstrap servers'() {
      const words = ['doctor', '--production', '-b', `127.0.0.1:${site.clientPort(BROKER)}`]
      const doctor = new MilenaProcess(words, { cwd: site.root, env: { HOME: site.root } })
      await doctor.exited()
      const at = (id: number) => new RegExp(`controller at 127.0.0.1:${site.controllerPort(id)}`)
      expect(doctor.output, at(2), at(3))
      refuse(doctor.output, at(1))
    },
  }
}

function initialControllers(quorum: Quorum) {
  const { site } = quorum
  quorum.configure({ ...serversOf(site, THREE), 'controller.quorum.auto.join.enable': 'true' })
  return {
    async 'the initial controllers vote with the directory ids of their list'() {
      const list = THREE.map((id) => `${id}@127.0.0.1:${site.controllerPort(id)}:MilenaPeerDirectory0${id}A`).join()
      for (const id of THREE) await quorum.format(id, '--initial-controllers', list)
      await quorum.start(...THREE)
      for (const via of THREE) await quorum.shows(via, FIRST_DISKS, [])
      await quorum.hasKraftVersion(1, 2)
    },
    async 'a new controller joins by itself'() {
      await quorum.format(4, JOINING)
      await quorum.start(4)
      await quorum.shows(4, [...FIRST_DISKS, 'disk-4a'], [])
    },
    async 'a controller with a new disk takes its place by itself'() {
      await quorum.kill(4)
      site.wipe(4)
      await quorum.format(4, JOINING)
      await quorum.start(4)
      await quorum.shows(1, [...FIRST_DISKS, 'disk-4b'])
    },
    async 'a voter that has stopped is removed'() {
      await quorum.kill(4)
      expect(await quorum.remove(4, quorum.diskOf(4), 1), /^exit 0: Removed/)
      await quorum.shows(1, FIRST_DISKS)
    },
  }
}

function upgrade(quorum: Quorum) {
  const { site } = quorum
  const toOne = ['upgrade', '--feature', 'kraft.version=1']
  quorum.configure({ 'controller.quorum.voters': site.voters(THREE) })
  return {
    async 'the upgrade to kraft.version 1, which only Kafka needs, leaves the voters with their directory ids'() {
      for (const id of [...THREE, BROKER]) await quorum.format(id)
      await quorum.start(...THREE, BROKER)
      // Kafka's leader learns only after some seconds that all voters can be upgraded.
      await retried(() => quorum.read('kafka-features', BROKER, ...toOne, '--dry-run'), WAIT)
      expect(await quorum.features(BROKER, ...toOne), /^exit 0/)
      for (const via of [BROKER, 1]) await quorum.hasKraftVersion(1, via)
      await quorum.shows(BROKER, FIRST_DISKS)
    },
    async 'the nodes restart with bootstrap servers, and a voter can be removed'() {
      await quorum.kill(...THREE, BROKER)
      quorum.configure(serversOf(site, THREE))
      await quorum.start(...THREE)
      await quorum.shows(1, FIRST_DISKS)
      expect(await quorum.remove(3, quorum.diskOf(3), 1), /^exit 0: Removed/)
      await quorum.shows(1, ['disk-1a', 'disk-2a'])
    },
  }
}

/** Where Milena differs on purpose, as docs/guides/replace.md says. */
function growth(quorum: Quorum) {
  const { site } = quorum
  site.brokerIds = [...THREE, BROKER]
  const output = (id: number) => site.nodes.get(id)!.output
  const hasTopic = (id: number) =>
    retried(async () => {
      const words = ['topics', 'list', '-b', `127.0.0.1:${site.clientPort(id)}`]
      expect(await site.command(words), /^early/m)
    }, WAIT)
  return {
    async 'nodes that would join a single node say what it needs'() {
      quorum.configure(serversOf(site, [1]))
      await quorum.format(1, '--standalone')
      await quorum.start(1, BROKER)
      await site.write('early')
      quorum.configure(serversOf(site, THREE))
      for (const id of [2, 3]) await quorum.format(id, JOINING)
      for (const id of [2, 3]) site.launch(id)
      for (const id of [2, 3]) await site.nodes.get(id)!.printed(/restart it with/, 30_000)
      expect(await quorum.add(2, 1), /runs as a single controller; restart it with/)
    },
    async 'the single node restarts with three addresses, and keeps its topics'() {
      await site.stop('SIGTERM', BROKER)
      await site.stop('SIGTERM', 1)
      await quorum.start(1, BROKER)
      await site.ready(2, 3)
      await quorum.shows(2, ['disk-1a'], ['disk-2a', 'disk-3a', 'none'])
      for (const id of [2, 3]) expect(await quorum.add(id, 1), /^exit 0/)
      await quorum.shows(2, FIRST_DISKS)
      await hasTopic(3)
      await site.checkWhole()
    },
    async 'a replaced disk that is formatted with --standalone again begins no cluster'() {
      await quorum.kill(...THREE, BROKER)
      site.wipe(1)
      await quorum.format(1, '--standalone')
      await site.launch(1).printed(/ECONNREFUSED.*--standalone, waits for all/)
      await sleep(3000)
      refuse(output(1), / ready in /)
      assert.equal(site.memberPid(1), undefined)
      await quorum.start(2, 3)
      await site.ready(1)
      await quorum.shows(1, ['disk-1b', 'disk-2a', 'disk-3a'])
      await hasTopic(1)
    },
  }
}

const PROCEDURES = { standalone, initialControllers, upgrade, growth }
const { values, positionals } = parseArgs({ allowPositionals: true, options: { only: { type: 'string' } } })
const report = new Report('procedures')
usePinnedEtcd()

/** Resolves to the outcomes, or to null if a check has failed. Each check builds on the earlier ones. */
async function follow(name: string, kind: string): Promise<string[] | null> {
  const quorum = new Quorum(kind === 'kafka')
  try {
    for (const [fact, check] of Object.entries(PROCEDURES[name](quorum))) {
      if (await report.check(`${kind}: ${fact}`, check)) continue
      process.stdout.write(`${quorum.logs}\n`)
      return null
    }
    return quorum.outcomes
  } finally {
    await quorum.close()
  }
}

for (const name of positionals.length > 0 ? positionals : Object.keys(PROCEDURES)) {
  const onKafka = values.only === 'milena' || name === 'growth' ? null : await follow(name, 'kafka')
  const onMilena = values.only === 'kafka' ? null : await follow(name, 'milena')
  if (onKafka === null || onMilena === null) continue
  await report.check(`${name}: the outcomes are the same`, () => assert.deepEqual(onMilena, onKafka))
}
process.stdout.write(`procedures: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed > 0 ? 1 : 0)
