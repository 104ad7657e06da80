// The row `instance` of the combined campaign: the restore of a dedicated instance. One node or disk is lost, and the
// power of all nodes may fail before or after that. A client writes all the time. Within the model of faults, the
// restore must end by itself and be verified before the repair.
//
//   all brokers are down ─▶ the restore begins ─▶ faults ─▶ ( it ends ─▶ verify ) ─▶ the repair ─▶ verify

import assert from 'node:assert/strict'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { logLine } from '../../../host/logging/log-line.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { type Choices, draw, narrowed, without } from '../cluster/campaign.ts'
import { isWithinModel, SIDES, sideOf } from '../model.ts'
import { LOSSES, MOMENTS, POWER, powerFailure } from './faults.ts'
import { GROUP, Service, TOPIC } from './service.ts'
import { PARTITIONS, Writer } from './writer.ts'

const SAVED_OFFSET = { topic: TOPIC, partition: 0, offset: 1n }
/** Eight times the delay for which the nodes and the brokers wait for an absent one. */
const LIMIT_MS = 240_000
/** Long enough for the nodes to give a lost broker a successor. */
const UNATTENDED_MS = 60_000
const SPARE_ID = 4

const BROKERS: Choices<number> = { twoBrokers: [3, 2], threeBrokers: [1, 3] }
const NODE_COUNTS: Choices<number> = { threeNodes: [2, 3], fourNodes: [1, 4] }
/** Where min.insync.replicas is set, and to what. */
const MINIMUMS: Choices<(brokerCount: number) => { type: string; name: string; minimum: number } | null> = {
  defaultMinimum: [2, () => null],
  minimumOfTwo: [1, () => ({ type: 'broker', name: '', minimum: 2 })],
  topicNeedsAll: [1, (minimum) => ({ type: 'topic', name: TOPIC, minimum })],
  instanceNeedsAll: [1, (minimum) => ({ type: 'broker', name: '', minimum })],
}
/** A write, or the catalog, may have to wait for the lost broker. */
const BEYOND_ROWS = ['twoBrokers', 'topicNeedsAll', 'instanceNeedsAll']

export const INSTANCE_ROWS = {
  instance: null,
  ...SIDES,
  ...BROKERS,
  ...NODE_COUNTS,
  ...MINIMUMS,
  ...LOSSES,
  ...MOMENTS,
  ...POWER,
}

/** Returns counts of what happened. Throws if a check fails. `only` narrows each table of which it names a row. */
export async function runInstanceRestore(seed: number, only: readonly string[], onLog?: (line: string) => void) {
  const isWithin = isWithinModel(seed, only, { within: ['lostDirectory'], beyond: BEYOND_ROWS })
  // One of two brokers may have the only copy of a record, so no fault destroys it.
  const leftOut = isWithin ? BEYOND_ROWS : ['lostDirectory']
  const random = new SeededRandom(-seed)
  const drawn = [sideOf(isWithin)]
  const choose = <T>(choices: Choices<T>): T => {
    const [name, value] = draw(narrowed(choices, only) ?? without(choices, leftOut), random)
    drawn.push(name)
    return value
  }
  const brokerCount = choose(BROKERS)
  const setting = choose(MINIMUMS)(brokerCount)
  const prepare = async (client) => {
    if (setting !== null) await alterConfigs(client, setting, { 'min.insync.replicas': String(setting.minimum) })
    await setGroupOffsets(client, GROUP, [SAVED_OFFSET])
  }
  const service = await Service.withLostInstance({ seed, brokerCount, partitions: PARTITIONS, prepare })
  try {
    const counts = await restoreWithFaults(service, random, choose, isWithin)
    return { ...Object.fromEntries(drawn.map((name) => [name, 1])), ...counts }
  } catch (error) {
    for (const line of [...logOf(service), ...service.partitions]) onLog?.(line)
    error.message = `${drawn}: ${error.message}`
    throw error
  }
}

async function restoreWithFaults(service: Service, random: SeededRandom, choose, isWithin: boolean) {
  const { simulation } = service
  const isRestored = () => service.instance.state === 'running'
  const awaitProgress = (isDone: () => boolean) => {
    const endMs = isWithin ? Number.POSITIVE_INFINITY : simulation.nowMs + UNATTENDED_MS
    return service.until(() => isDone() || simulation.nowMs > endMs, LIMIT_MS)
  }
  if (choose(NODE_COUNTS) === SPARE_ID) await simulation.complete(service.launch(SPARE_ID))
  simulation.network.latencyMs = [0.05, random.pick([0.3, 5, 40])]
  const nodeIds = await service.beginRestore()
  const writer = new Writer(service)
  const victim = random.pick(nodeIds)
  const loss = choose(LOSSES)(service, victim)
  let faultsAfterRestore = 0
  for (const fault of choose(POWER)(loss.strike, () => powerFailure(service))) {
    const hasCome = choose(MOMENTS)
    await awaitProgress(() => hasCome(service) || isRestored())
    await simulation.run(random.fraction() * random.pick([0, 100, 1000, 5000]))
    simulation
      .node('client')
      .logger.info(`fault: ${fault === loss.strike ? `node ${victim} is lost` : 'the power fails'}`)
    if (service.instance.state !== 'restoring') faultsAfterRestore++
    await fault()
  }
  await awaitProgress(isRestored)
  if (isWithin) await verify(service, writer)
  await loss.repair()
  const isWhole = () =>
    isRestored() &&
    service.brokers.every(({ state }) => state === 'running') &&
    (service.instance.leaving ?? []).length === 0
  await service.until(isWhole, LIMIT_MS)
  await writer.stop()
  await verify(service, writer)
  assert.equal(service.brokers.length, nodeIds.length)
  for (const id of nodeIds.filter((one) => one !== victim || loss.keepsFiles)) {
    assert.deepEqual(service.oldDataOn(id), ['before-restore'], `node ${id} has not set its old data aside`)
  }
  return { records: writer.acknowledged.length, faultsAfterRestore }
}

/** The instance takes records and commits, and has what was saved and what it has acknowledged. */
async function verify(service: Service, writer: Writer): Promise<void> {
  for (let partition = 0; partition < PARTITIONS; partition++) {
    await service.eventually(() => service.write('new', partition), LIMIT_MS)
  }
  const [expected, { committedOffset }] = [[...writer.acknowledged], writer]
  const values = await service.eventually(() => service.read(), LIMIT_MS)
  assert.equal(values.filter((value) => value === 'saved').length, PARTITIONS, 'saved records are lost or repeated')
  const lost = expected.filter((value) => !values.includes(value))
  assert.deepEqual(lost, [], `acknowledged records are lost: ${lost}`)
  const [saved, moved] = await service.eventually(() => service.use((client) => groupOffsets(client, GROUP)), LIMIT_MS)
  assert.equal(saved?.offset, SAVED_OFFSET.offset, 'the saved position is lost')
  assert.ok((moved?.offset ?? 0n) >= committedOffset, `the commit of offset ${committedOffset} is lost`)
  await service.eventually(() => service.use((client) => setGroupOffsets(client, GROUP, [SAVED_OFFSET])), LIMIT_MS)
}

function logOf({ nodes }: Service): string[] {
  const machines = [...[1, 2, 3, SPARE_ID].map((id) => nodes.node(id)), nodes.simulation.node('client')]
  const events = machines.flatMap(({ name, logger }) => logger.events.map((event) => ({ name, ...event })))
  return events
    .sort((a, b) => a.timeMs - b.timeMs)
    .map(({ name, timeMs, level, message, fields }) => `${name} ${logLine(timeMs, level, message, fields)}`)
}
