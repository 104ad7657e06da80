// Three voters in three zones, under four client libraries, through kill -9, SIGSTOP and network partitions.
// Nothing that was acknowledged may be lost, and every client must make progress after every fault.
//
//   node --conditions=milena-source test/clients/cluster/faults.ts --rounds 5     the first faults of fault-table.ts
//   node --conditions=milena-source test/clients/cluster/faults.ts --minutes 30   all of them, then random ones
//
// Also --secure (secure.ts) or --one-controller (node 1), --only REGEX for the faults' names, --seed N,
// and key=value for the nodes. Needs root, for network namespaces.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { milenaCommand } from '../built.ts'
import { Report, refuse, sleep } from '../harness.ts'
import { FAULTS, ONE_CONTROLLER_FAULTS, type Scene } from './fault-table.ts'
import { assertNone, MARKER } from './history.ts'
import { buildClients, Load, untilReplicasAreEqual } from './load.ts'
import { isInsidePrivateNetwork, type Machine, PrivateNetwork, rerunInPrivateNetwork } from './network.ts'
import { checkDenial, filesWith, Security } from './secure.ts'
import { activeController, MilenaNode, untilInSync, usePinnedEtcd } from './servers.ts'
import { SmallDisks } from './small-disks.ts'

const ZONES = [0, 1, 2]
/** Each waits for minutes before it fails. */
const MAX_FAILED_ROUNDS = 3

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '5' },
    minutes: { type: 'string' },
    secure: { type: 'boolean', default: false },
    'one-controller': { type: 'boolean', default: false },
    only: { type: 'string', default: '' },
    seed: { type: 'string', default: '1' },
  },
})
const hasVoters = !values['one-controller']
const faults = hasVoters ? FAULTS : ONE_CONTROLLER_FAULTS
const names = Object.keys(faults).filter((name) => new RegExp(values.only).test(name))
assert.ok(names.length > 0, `no fault matches ${values.only}`)
assert.ok(hasVoters || !values.secure, '--secure needs voters')
if (!isInsidePrivateNetwork()) {
  usePinnedEtcd()
  await buildClients()
  process.exit(await rerunInPrivateNetwork())
}

const print = (line: string) => process.stdout.write(`${line}\n`)
const random = new SeededRandom(Number(values.seed))
const report = new Report('cluster-faults')
const root = mkdtempSync(join(tmpdir(), 'milena-faults-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const security = values.secure ? new Security(root) : null
const network = await PrivateNetwork.create()
const machines: Machine[] = []
for (const _ of ZONES) machines.push(await network.addMachine())
const voters = hasVoters ? machines.map(({ address }) => `${address}:9093`) : undefined
const nodes = machines.map((machine, zone) => {
  const properties = [
    ...(hasVoters ? [] : oneControllerProperties(zone)),
    `broker.rack=zone${zone}`,
    // Short enough for ISRs to shrink, and leaders to move back, within one round.
    'replica.lag.time.max.ms=5000',
    'leader.imbalance.check.interval.seconds=5',
    ...(security?.properties(machine.address) ?? []),
    ...positionals,
  ]
  const protocol = security?.protocol ?? 'PLAINTEXT'
  const place = { id: zone + 1, machine, port: 9092, httpPort: 9644 }
  return new MilenaNode({ milena, root, ...place, protocol, voters, properties })
})
const disks = new SmallDisks()
const directories = nodes.map(({ directory }) => directory)

function oneControllerProperties(zone: number): string[] {
  const { address } = machines[0]!
  if (zone === 0) return [`listeners=PLAINTEXT://${address}:9092,CONTROLLER://${address}:9093`]
  return ['process.roles=broker', `controller.quorum.bootstrap.servers=${address}:9093`]
}

async function heal(): Promise<void> {
  await network.heal()
  await disks.heal()
  for (const node of nodes) node.signalMember('SIGCONT')
  await Promise.all(nodes.map((node) => node.start()))
}

async function sceneFor(victim: 'controller' | 'broker' | undefined): Promise<Scene> {
  let zone = random.pick(ZONES)
  if (victim !== undefined) {
    const controller = nodes.indexOf(await activeController(nodes))
    zone = victim === 'controller' ? controller : random.pick(ZONES.filter((other) => other !== controller))
  }
  return { network, disks, nodes: [nodes[zone]!, nodes[(zone + 1) % 3]!, nodes[(zone + 2) % 3]!] }
}

/** A round may follow at once on one that has not yet been recovered from. */
async function runRound(load: Load, name: string, isShort: boolean): Promise<void> {
  const { victim, isSurvivable, inject } = faults[name]!
  if (isSurvivable) {
    await load.untilWritesProgress()
    await untilInSync(nodes)
  }
  const scene = await sceneFor(victim)
  print(`# ${new Date().toISOString()} ${name}; victim ${scene.nodes[0].name}`)
  await inject(scene)
  if (isSurvivable) await load.untilWritesProgress()
  await sleep(isShort ? 0 : random.between(0, 8000))
  print(`# ${new Date().toISOString()} healing`)
  await heal()
  if (!isShort && random.below(3) === 0) await sleep(random.between(0, 2000))
  else await load.untilAllProgress()
}

function* schedule(): Iterable<string> {
  if (values.minutes === undefined) return yield* names.slice(0, Number(values.rounds))
  const endMs = performance.now() + Number(values.minutes) * 60_000
  for (let round = 0; performance.now() < endMs; round++) yield names[round] ?? random.pick(names)
}

print(`seed ${values.seed}, files in ${root}`)
await report.check('the run reaches its end', async () => {
  await heal()
  const addresses = nodes.map(({ address }) => address)
  const access = (await security?.admit(addresses)) ?? { addresses }
  const load = await Load.start(access, root)
  for (const name of schedule()) {
    if (!(await report.check(name, () => runRound(load, name, values.minutes === undefined)))) await heal()
    if (report.failed >= MAX_FAILED_ROUNDS) break
  }
  await heal()
  await untilInSync(nodes)
  await load.verify(report)
  await report.check('the replicas are equal', () => untilReplicasAreEqual(directories))
  if (security !== null) await report.check('the ACLs are still in force', () => checkDenial(access))
})
await Promise.all(nodes.map((node) => node.kill()))
await report.check('no process has ended by itself, and no assertion has failed', () => {
  assertNone(
    'ends',
    nodes.flatMap(({ unexpectedEnds }) => unexpectedEnds),
  )
  for (const { logPath } of nodes) refuse(readFileSync(logPath, 'utf8'), /assertion|TypeError|RangeError/i)
})
await report.check(`records are ${security === null ? 'readable' : 'unreadable'} on the disks`, () => {
  const files = filesWith(MARKER, directories)
  assert.equal(files.length === 0, security !== null, `the marker is in ${files.length} files: ${files}`)
})
if (report.failed === 0) {
  await disks.unmount()
  rmSync(root, { recursive: true })
}
print(`cluster-faults: ${report.passed} passed, ${report.failed} failed`)
process.exit(report.failed === 0 ? 0 : 1)
