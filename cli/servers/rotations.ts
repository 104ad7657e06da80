// Replaces the CA and the master key. Each step begins only when every server has the one before it.

import { labelOf } from '../../broker/security/encryption/key-file.ts'
import { masterVersionOf } from '../../broker/security/encryption/master-key.ts'
import { callAnyBroker } from '../../client/admin/any-broker.ts'
import { callBackups } from '../../client/admin/backups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { DescribeMasterKeys } from '../../protocol/messages/cluster/master-key-calls.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { countOf } from '../output/units.ts'
import { apply } from './apply.ts'
import type { Job } from './job.ts'

/** How far the nodes' clocks may be ahead of this machine's. */
const CLOCK_MARGIN_MS = 60_000

export async function trustNewAuthority(job: Job): Promise<void> {
  await apply(job)
  await job.directory.authority.prepare()
  await apply(job)
}

/** Resolves to false if no change of the CA was under way. */
export async function switchAuthority(job: Job): Promise<boolean> {
  const { authority, root } = job.directory
  const { isChanging } = authority
  if (isChanging) await job.context.confirm(`Do all clients trust both certificates in ${root}/admin/ca.pem?`)
  await apply(job)
  if (!isChanging) return false
  authority.activate()
  await apply(job)
  authority.dropPrevious()
  await apply(job)
  return true
}

export async function rotateMasterKey(job: Job): Promise<void> {
  await apply(job)
  job.directory.masterKeys.rotate()
  await apply(job)
  await awaitRewrapping(job)
}

export async function retireMasterKeys(job: Job): Promise<void> {
  const { masterKeys } = job.directory
  await apply(job)
  if (masterKeys.current.length < 2) return
  const rewrappedMs = await awaitRewrapping(job)
  await job.withKafka((client) => checkRestorePoints(client, rewrappedMs))
  masterKeys.retireOld()
  await apply(job)
}

/** Fails while the bucket has a restore point from before the rotation. */
async function checkRestorePoints(client: KafkaClient, rewrappedMs: number): Promise<void> {
  const points = (await callBackups(client, 'status')) === null ? [] : await callBackups(client, 'list')
  const { length } = points.filter(({ timeMs, completeMs }) => (completeMs ?? timeMs) < rewrappedMs + CLOCK_MARGIN_MS)
  if (length === 0) return
  const hint = 'Try again when they have expired. The newest never does, so an idle cluster needs milena backups take.'
  throw new CommandFailure(`${countOf(length, 'restore point')} may need an old master key`, ExitCode.FAILED, hint)
}

/** Resolves to the time since when no data key needs an old master key. */
async function awaitRewrapping(job: Job): Promise<number> {
  const { directory } = job
  const versionOf = (key: string) => masterVersionOf(labelOf(Buffer.from(key, 'base64')))
  const [version = '', ...old] = directory.masterKeys.current.map(versionOf)
  await job.until('all data keys are wrapped by the new master key', async () => {
    const ask = (client: KafkaClient) => callAnyBroker(client, DescribeMasterKeys, {}, {})
    const response = await job.withKafka(ask)
    const needed = response.versions.find((one) => old.includes(one))
    return needed === undefined ? null : `some still need ${needed}`
  })
  if (directory.plan.rewrapped?.version !== version) {
    directory.plan = { ...directory.plan, rewrapped: { version, atMs: Date.now() } }
    await directory.save()
  }
  return directory.plan.rewrapped!.atMs
}
