// What a cluster serves to kcat, and the comparison of two clusters.

import assert from 'node:assert/strict'
import { describeConfigs, topicResource } from '../../../client/admin/configs.ts'
import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { requireRanges } from '../../../client/admin/offsets.ts'
import { describeTopic } from '../../../client/admin/topics.ts'
import { type Content, emptyContent } from '../cluster/history.ts'
import { run } from '../harness.ts'
import type { Side } from './clusters.ts'

/** These are compared even where the source has its default. */
const EFFECTIVE = /^(cleanup\.policy|retention\.|delete\.retention\.ms|max\.message\.bytes|message\.timestamp\.type)/

export interface ReadRecord {
  readonly partition: number
  readonly offset: number
  readonly ts: number
  readonly key: string | null
  readonly payload: string | null
  readonly headers: readonly string[] | undefined
}

/** By partition and offset. */
export async function recordsOf({ bootstrap }: Side, topic: string, isolation = 'read_committed') {
  const settings = [`isolation.level=${isolation}`, 'check.crcs=true', 'fetch.wait.max.ms=10']
  const options = ['-b', bootstrap, '-t', topic, ...settings.flatMap((setting) => ['-X', setting])]
  const lines = (await run('kcat', ['-C', '-e', '-q', '-J', ...options], { timeoutMs: 60_000 })).match(/^\{.*/gm) ?? []
  return lines
    .map((line): ReadRecord => {
      // Format 0 has no timestamp, which the later formats write as -1.
      const { partition, offset, ts = -1, key, payload, headers } = JSON.parse(line)
      return { partition, offset, ts, key, payload, headers }
    })
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset)
}

export async function contentOf(side: Side, topic: string): Promise<Content> {
  const content = emptyContent()
  for (const { partition, offset, payload } of await recordsOf(side, topic)) content[partition]!.set(offset, payload!)
  return content
}

export const rangesOf = async ({ client }: Side, topic: string) =>
  requireRanges(client, (await describeTopic(client, topic)).partitions)

export const offsetsOf = ({ client }: Side, id: string) => groupOffsets(client, { id, type: 'classic' })

export async function snapshotOf(side: Side, topic: string) {
  const [committed, all] = await Promise.all([recordsOf(side, topic), recordsOf(side, topic, 'read_uncommitted')])
  return { ranges: await rangesOf(side, topic), committed, all }
}

export async function assertSameConfigs(source: Side, target: Side, topic: string): Promise<void> {
  const copied = await describeConfigs(target.client, topicResource(topic))
  for (const { name, value, isOverride } of await describeConfigs(source.client, topicResource(topic))) {
    if (isOverride || EFFECTIVE.test(name)) assert.equal(copied.find((one) => one.name === name)?.value, value, name)
  }
}
