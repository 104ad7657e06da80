// Flink with exactly-once sinks: one job goes through crashes on Milena, and others move there from Kafka as
// docs/guides/mirrors.md describes.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { expect, refuse, sleep } from '../harness.ts'
import type { Run } from './case.ts'
import { startSource, Target, type Version } from './clusters.ts'
import { compileRelay, FlinkJob, valuesOf } from './flink-job.ts'

const CRASH_COUNT = 5
/** A job needs two seconds for this many records. */
const BACKLOG = 200

export async function flink(run: Run): Promise<void> {
  const [classPath, target] = await Promise.all([compileRelay(run.root), Target.start(run.root)])
  await crashes(run, classPath, target)
  // A commit on Kafka 4 raises the epoch, so Flink is fenced when it repeats that commit, logs this, and continues.
  await move(run, classPath, target, '4.4.0')
  // Both sources have used the same producer ids, which Milena must tell apart.
  const log = await move(run, classPath, target, '3.9.1')
  await run.step('Milena has accepted the commits that the job repeated', async () => refuse(log, /Unable to commit/))
  await target.stop()
}

async function crashes({ root, random, step }: Run, classPath: string, target: Target): Promise<void> {
  const job = new FlinkJob(root, classPath, 'crashes', target)
  const haltCounts = async (isolation: string) => {
    const outputs = await Promise.all(job.outputs.map((output) => valuesOf(target, output, isolation)))
    return outputs.map((values) => values.filter((value) => value === 'halt').length)
  }
  await step('a job commits its output on Milena', async () => {
    await job.start()
    await job.write(10)
    await job.untilAllIsCommitted()
  })
  await step(`it goes on through ${CRASH_COUNT} kill -9 of the broker`, async () => {
    for (let crash = 0; crash < CRASH_COUNT; crash++) {
      await job.write(BACKLOG)
      await sleep(random.between(200, 1500))
      await target.crash()
      await job.untilAllIsCommitted()
    }
  })
  await step('it dies between a checkpoint and its commit, and restarts after another kill -9', async () => {
    const checkpoint = await job.halt(BACKLOG)
    await target.crash()
    assert.deepEqual(await haltCounts('read_committed'), [0, 0])
    job.restore(target, checkpoint)
    await job.untilAllIsCommitted()
    assert.deepEqual(await haltCounts('read_uncommitted'), [1, 1], 'the transaction was committed, not written again')
  })
  await step('each input has exactly one output', () => job.assertOneOutputPerInput())
}

/** Resolves to the log of the job's process on Milena. */
async function move({ root, step, note }: Run, classPath: string, target: Target, version: Version): Promise<string> {
  const name = `from-${version}`
  const source = await startSource(join(root, version), version)
  const job = new FlinkJob(root, classPath, name, source)
  let savepoint: string
  await step(`a job runs on Kafka ${version}, and the check of the mirror notices it`, async () => {
    await job.start()
    await job.write(10)
    await job.untilAllIsCommitted()
    expect(await target.mirrors('check', '--source', source.bootstrap), /exactly-once sinks of Flink/)
    await target.mirrors('create', name, '--source', source.bootstrap)
  })
  await step('it stops with a savepoint, and leaves input behind', async () => {
    savepoint = await job.stop(BACKLOG)
    await job.write(10)
  })
  await step('the mirror is promoted', async () => note(await target.mirrors('promote', name)))
  await step('the job resumes on Milena, and each input has exactly one output', async () => {
    job.restore(target, savepoint)
    await job.write(10)
    await job.assertOneOutputPerInput()
  })
  return job.log
}
