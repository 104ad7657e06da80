// Reads where a mirror's partitions stand, here and at the source.

import { offsetRanges } from '../../../client/admin/offsets.ts'
import { partitionKey } from '../../../client/partitions.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type PartitionReport, ReportMirrored } from '../calls.ts'
import type { MirrorContext } from '../context.ts'
import type { LinkedTopic } from '../links.ts'
import { isRecreated, type Source } from '../source.ts'

const REPORT_TIMEOUT_MS = 3000

/** The result is undefined unless the partition's current leader has responded. */
export type ReportOf = (topic: Pick<LinkedTopic, 'id'>, index: number) => PartitionReport | undefined

export async function readReports({ metadata, privateCalls }: MirrorContext, mirror: string): Promise<ReportOf> {
  const brokers = [...metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
  const ask = ({ id }: { id: number }) => privateCalls.toBroker(id, ReportMirrored, { mirror }, REPORT_TIMEOUT_MS)
  const reports = (await Promise.all(brokers.map(ask))).flatMap((response) => response?.partitions ?? [])
  const { topics } = metadata.image
  const current = reports.filter(
    (one) => topics.byId(one.topicId)?.partitions[one.index]?.leaderEpoch === one.leaderEpoch,
  )
  const byKey = new Map(current.map((one) => [`${one.topicId}/${one.index}`, one]))
  return ({ id }, index) => byKey.get(`${id}/${index}`)
}

export interface SourceRange {
  readonly startOffset: number
  readonly endOffset: number
}

/** The result is undefined if the source's leader has not responded, or the topic is gone. */
export type RangeOf = (topic: Pick<LinkedTopic, 'name'>, index: number) => SourceRange | undefined

export async function readSourceRanges(source: Source, topics: readonly LinkedTopic[]): Promise<RangeOf> {
  const atSource = await source.topics(topics.map(({ name }) => name))
  const partitions = topics.flatMap(({ name: topic, link }) => {
    const found = atSource.get(topic)
    if (found?.errorCode !== ErrorCode.NONE || isRecreated(link, found)) return []
    return found.partitions.map(({ partitionIndex: partition }) => ({ topic, partition }))
  })
  const ranges = new Map<string, SourceRange>()
  for (const { start, end, ...place } of await offsetRanges(await source.client(), partitions, { retryForMs: 0 })) {
    if (start !== null && end !== null)
      ranges.set(partitionKey(place), { startOffset: Number(start), endOffset: Number(end) })
  }
  return ({ name: topic }, partition) => ranges.get(partitionKey({ topic, partition }))
}
