// Measures queues and their groups.

import { DescribeNode } from '../../broker/api/service-port.ts'
import { ServiceError } from '../errors.ts'
import { type QueueContext, topicImage } from '../queues/context.ts'
import { groupCounters } from '../queues/counters.ts'
import { type Group, type Queue, topicOf } from '../queues/definition.ts'
import { extentOf } from '../queues/offsets.ts'
import type { Measurement } from './metrics.ts'
import { ofLeaders, type Traffic, type TrafficMeter } from './traffic.ts'

const REPORT_TIMEOUT_MS = 10_000

/** By node id, of each node that responds. */
export async function nodeTraffic({ services }: QueueContext, meter: TrafficMeter, slot: number) {
  const live = [...services.metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
  const measured = live.map(async ({ id }) => {
    const report = await services.privateCalls.toBroker(id, DescribeNode, {}, REPORT_TIMEOUT_MS)
    const traffic = report && meter.advance(id, slot, report)
    return traffic === null ? [] : [[id, traffic] as const]
  })
  return new Map((await Promise.all(measured)).flat())
}

export async function measureQueue(context: QueueContext, queue: Queue, traffic: ReadonlyMap<number, Traffic>) {
  const topic = topicOf(queue)
  const whole = ofLeaders(traffic, context.services.metadata.image.topics.byName(topic)?.partitions ?? [])
  const sizes = (whole?.parts ?? []).map(({ periodCount, topics }): Measurement => {
    const size = topics.get(topic)?.bytesIn ?? 0
    return { metric: 'message_size', labels: [queue.id], value: size / periodCount, periodCount: whole!.periodCount }
  })
  // Each subscriber of a broadcast group has a position of its own.
  const groups = queue.groups.filter(({ isBroadcast }) => !isBroadcast)
  const counts = [countRetained(context, queue), ...groups.map((group) => measureGroup(context, queue, group))]
  return [...sizes, ...(await Promise.all(counts)).flat()]
}

async function countRetained(context: QueueContext, queue: Queue): Promise<Measurement[]> {
  try {
    const { starts, ends } = await extentOf(context, topicImage(context, topicOf(queue)))
    const value = ends.reduce((sum, end, index) => sum + Math.max(0, end - starts[index]!), 0)
    return [{ metric: 'queued_messages', labels: [queue.id], value }]
  } catch (error) {
    if (error instanceof ServiceError) return []
    throw error
  }
}

async function measureGroup(context: QueueContext, queue: Queue, group: Group): Promise<Measurement[]> {
  const counters = await groupCounters(context, queue, group)
  if (counters === null) return []
  const labels = [group.id]
  const measured: Measurement[] = [
    { metric: 'accumulated_messages', labels, value: counters.available },
    { metric: 'consumed_messages', labels, value: counters.produced - counters.available },
  ]
  if (group.deadLetters === null) return measured
  return [
    ...measured,
    { metric: 'dead_avail_messages', labels, value: counters.availableDeadLetters },
    { metric: 'dead_his_messages', labels, value: counters.producedDeadLetters },
  ]
}
