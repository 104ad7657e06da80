// Counts on virtual time how many fsyncs an operation waits for, one after the other. The operation is timed with
// fsyncs that take no time and with slow ones; the difference, divided by the time of a slow one, is the count.
//
//   const { simulation } = cluster
//   const others = startOtherProducers(simulation, [await cluster.connect(1), …], 'others', [0, 1, 2])
//   const count = await fsyncsInARow(simulation, [cluster.node(1), …], () => client.produce('orders', batch))
//   others.stop()

import type { SimulatedNode } from '../../host/simulated/node.ts'
import type { Simulation } from '../../host/simulated/simulation.ts'
import { batchOf, type Client } from './broker.ts'

/** As on a common network disk. */
const SLOW_FSYNC_MS = 3

export interface CountOptions {
  readonly fsyncMs?: number
  /** How often the operation is timed on each kind of disk. The medians are compared. */
  readonly rounds?: number
}

/** `operation` must run the simulation itself, as `client.request` does. The disks stay slow afterwards. */
export async function fsyncsInARow(
  simulation: Simulation,
  nodes: readonly SimulatedNode[],
  operation: () => Promise<unknown>,
  { fsyncMs = SLOW_FSYNC_MS, rounds = 21 }: CountOptions = {},
): Promise<number> {
  const medianMs = async (latencyMs: number) => {
    for (const { disk } of nodes) disk.options.syncLatencyMs = [latencyMs, latencyMs]
    const times: number[] = []
    for (let round = 0; round < rounds; round++) {
      // The pause lets the operation begin at any point of the fsyncs in flight.
      await simulation.run(fsyncMs * simulation.random.fraction())
      const startMs = simulation.nowMs
      await operation()
      times.push(simulation.nowMs - startMs)
    }
    return times.sort((a, b) => a - b)[Math.floor(rounds / 2)]!
  }
  const fastMs = await medianMs(0)
  return ((await medianMs(fsyncMs)) - fastMs) / fsyncMs
}

/** The fsyncs that the node completes in the next `durationMs`, per second. */
export async function fsyncsPerSecond(simulation: Simulation, { disk }: SimulatedNode, durationMs: number) {
  const { fault } = disk
  let count = 0
  disk.fault = (operation, path) => {
    if (operation === 'sync') count++
    return fault?.(operation, path) ?? null
  }
  await simulation.run(durationMs)
  disk.fault = fault
  return (1000 * count) / durationMs
}

export interface OtherProducerOptions {
  /** The mean time between two requests of one client. */
  readonly intervalMs?: number
  readonly valueSize?: number
}

/** Each client writes to random partitions with acks=all, at random times, and does not wait for the responses. */
export function startOtherProducers(
  simulation: Simulation,
  clients: readonly Client[],
  topic: string,
  partitions: readonly number[],
  { intervalMs = SLOW_FSYNC_MS, valueSize = 1 }: OtherProducerOptions = {},
): { stop(): void } {
  const { random } = simulation
  const records = batchOf(['x'.repeat(valueSize)])
  let isStopped = false
  const produce = async (client: Client) => {
    if (isStopped) return
    simulation.schedule(2 * intervalMs * random.fraction(), () => produce(client))
    const topicData = [{ name: topic, partitionData: [{ index: random.pick(partitions), records }] }]
    const response = await client.send('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
    const errorCode = response?.responses[0]?.partitionResponses[0]?.errorCode
    if (errorCode !== 0 && !isStopped) throw new Error(`another producer's write has failed: ${errorCode}`)
  }
  for (const client of clients) void produce(client)
  return {
    stop() {
      isStopped = true
    },
  }
}
