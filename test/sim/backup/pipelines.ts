// Two processors in a row, which pass on the offsets of the archive's records as numbers:
//
//   archive ──first──▶ repartition (trimmed by `second`) ──second──▶ output, changelog (compacted, with tombstones)
//
// In every restore point, each number that `first` has committed is in the output or waits for `second`. With
// transactions it is there once, no other is, and the changelog has the state at the position of `second`.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { clientSetting, createTopics } from '../cluster/workload.ts'
import { Setback } from '../lasting-client.ts'
import type { Requester } from '../routing-client.ts'
import { configure, tier } from '../tiered/topics.ts'
import { ARCHIVE } from './archive.ts'
import { Processor, positionOf, type Task, type Written } from './processor.ts'
import { type BackupStage, type BackupWorkload, inspect, offsetOf, readAll, TIMESTAMP } from './workload.ts'

const KEY_COUNT = 11
const BUSY_CLEANER = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '0',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '1',
}

const numbersOf = (records: readonly Written[]): number[] => records.map(({ value }) => Number(value))
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at)
const changeOf = (number: number): Written => ({
  key: `k${number % KEY_COUNT}`,
  value: number % 3 === 0 ? null : `${number}`,
})

function stateOf(changes: readonly Written[]): string[] {
  const last = new Map(changes.map(({ key, value }) => [key, value]))
  return [...last].flatMap(([key, value]) => (value === null ? [] : `${key}=${value}`)).sort()
}

function tasksOf(isTransactional: boolean, hasChangelog: boolean): [Task, Task] {
  const numbering: Task['outputs'] = { repartition: ({ offset }) => ({ key: null, value: `${offset}` }) }
  const outputs: Task['outputs'] = {
    output: (record) => record,
    ...(hasChangelog && { changelog: ({ value }) => changeOf(Number(value)) }),
  }
  return [
    { name: 'first', input: ARCHIVE, outputs: numbering, isTransactional, isTrimming: false },
    { name: 'second', input: 'repartition', outputs, isTransactional, isTrimming: true },
  ]
}

export async function startPipeline(stage: BackupStage, isTransactional: boolean): Promise<BackupWorkload> {
  const { cluster, isBackup } = stage
  const { random } = cluster.simulation
  // A compacted topic cannot be tiered, so only a backup has it.
  const hasChangelog = isBackup && isTransactional
  const tasks = tasksOf(isTransactional, hasChangelog)
  const more = { ...(isTransactional && { __transaction_state: 1 }), ...(hasChangelog && { changelog: 1 }) }
  await createTopics(stage, { __consumer_offsets: 1, ...more, repartition: 1, output: 1 })
  if (hasChangelog) await configure(cluster, RESOURCE.topic, 'changelog', BUSY_CLEANER)
  for (const topic of ['repartition', 'output']) {
    if (!isBackup || random.chance(0.3)) await tier(stage, topic)
    else await configure(cluster, RESOURCE.topic, topic, { 'segment.ms': random.pick(['1', '86400000']) })
  }
  let processors: Processor[] = []
  const start = (pace: BackupStage['pace'] | undefined): void => {
    processors = tasks.map((task) => new Processor({ ...clientSetting(stage, task.name), pace }, task, random.fork()))
    for (const processor of processors) processor.start()
  }
  const stop = (): void => {
    for (const processor of processors) processor.stop()
  }
  start(stage.pace)
  if (random.chance(0.5)) {
    // Once a topic has retention, only a group's position tells a restore point that its records are needed.
    await cluster.runUntil(() => processors.every(({ count }) => count > 0))
    await configure(cluster, RESOURCE.topic, 'repartition', { 'retention.ms': '86400000' })
  }
  return {
    stop,
    consume: () => start(stage.pace),
    check() {
      for (const { fault } of processors) if (fault !== null) throw fault
    },
    verify: (restored) => inspect(restored.cluster, (client) => checkPipeline(client, tasks)),
    async resume() {
      const count = await inspect(cluster, (client) => offsetOf(client, ARCHIVE, TIMESTAMP.latest))
      start(undefined)
      await cluster.runUntil(() => processors[0]!.count === count)
      const last = (await inspect(cluster, (client) => readAll(client, 'repartition'))).at(-1)
      await cluster.runUntil(() => processors[1]!.offset > (last?.offset ?? -1))
      stop()
      await inspect(cluster, (client) => checkPipeline(client, tasks))
    },
  }
}

/** Reads the output last, because a stopped processor may still have a request in flight. */
async function checkPipeline(client: Requester, [firstTask, secondTask]: [Task, Task]): Promise<void> {
  const [first, second] = [await positionOf(client, firstTask), await positionOf(client, secondTask)]
  assert.equal(first.offset, first.count, `the archive has all ${first.count} records that were processed`)
  const waiting = numbersOf((await readAll(client, 'repartition')).filter(({ offset }) => offset >= second.offset))
  const output = numbersOf(await readAll(client, 'output'))
  const positions = `first is at ${first.count}, and second at ${second.count} (offset ${second.offset})`
  const found = new Set([...output, ...waiting])
  const lost = range(0, first.count).filter((number) => !found.has(number))
  assert.ok(lost.length === 0, `${positions}, but the numbers ${lost} are lost`)
  if (!firstTask.isTransactional) return
  assert.ok(second.count <= first.count, positions)
  assert.deepEqual(output, range(0, second.count), `${positions}, but the output is ${output}`)
  assert.deepEqual(waiting, range(second.count, first.count), `${positions}, but the numbers ${waiting} wait`)
  if (!('changelog' in secondTask.outputs)) return
  // Tombstones go at once here, so a reader misses one if the cleaner overtakes it.
  const [changes, again] = [await readAll(client, 'changelog'), await readAll(client, 'changelog')]
  if (changes.length !== again.length) throw new Setback('the changelog was compacted during the read')
  const [state, expected] = [stateOf(changes), stateOf(output.map(changeOf))]
  assert.deepEqual(state, expected, `${positions}, but the changelog has ${state} in the place of ${expected}`)
}
