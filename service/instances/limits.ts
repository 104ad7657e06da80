// What is ordered for an instance, as the properties of each of its brokers.

import type { BrokerConfig } from '../../broker/api/service-port.ts'
import type { Instance } from './definition.ts'
import { productOf, sizesOf } from './products.ts'

const MEGABYTE = 1024 * 1024
/** What a broker gets however little bandwidth is ordered. */
const MIN_CPU_PERCENT = 50
const MIN_MEMORY_MB = 1024
const SHORTAGES_PER_DOUBLING = 3
/** The smallest broker then has a heap of 4 GiB, which is the most that Node gives a process by default. */
const MAX_MEMORY_FACTOR = 8

export const gigabyteSize = (config: BrokerConfig): number => config.get('milena.instances.gigabyte.size')

export const storagePerBroker = (
  config: BrokerConfig,
  { storageGb, brokers, plannedBrokerCount = 0 }: Instance,
): number => Math.floor((storageGb * gigabyteSize(config)) / Math.max(brokers.length, plannedBrokerCount))

/** The product's, or the same part of them as of its bandwidth, within the operator's bounds. */
export function resourcesPerBroker(config: BrokerConfig, { productId, brokerCount, bandwidthMb }: Instance) {
  const product = productOf(productId)
  const part = Math.min(1, bandwidthMb / sizesOf(product, brokerCount).bandwidthMb)
  const cpuPercent = Math.max(MIN_CPU_PERCENT, Math.ceil(100 * product.cores * part))
  const memorySize = MEGABYTE * Math.max(MIN_MEMORY_MB, Math.ceil(1024 * product.memoryGb * part))
  return {
    cpuPercent: Math.min(cpuPercent, config.get('milena.instances.max.cpu.percent') ?? cpuPercent),
    memorySize: Math.min(memorySize, config.get('milena.instances.max.memory.bytes') ?? memorySize),
  }
}

/**
 * The memory of a process whose predecessors have run out of it this many times in a row. An earlier release stored
 * state without a limit, and a broker takes over the groups of those that are down. Only a broker that runs lets its
 * users delete that state. The limit for what is stored stays as ordered, so the loan is not room for more.
 */
export function memoryAfter(config: BrokerConfig, instance: Instance, shortageCount: number): number {
  const factor = Math.min(MAX_MEMORY_FACTOR, 2 ** Math.floor(shortageCount / SHORTAGES_PER_DOUBLING))
  const size = resourcesPerBroker(config, instance).memorySize * factor
  return Math.min(size, config.get('milena.instances.max.memory.bytes') ?? size)
}

/** The other half of a broker's memory is for its buffers and for Node itself. */
export const heapSizeWithin = (memorySize: number): number => Math.floor(memorySize / 2)

/** The words of milena.instances.wrapper. No text of a request becomes one. */
export function wrapperOf(config: BrokerConfig, instance: Instance, memorySize: number): string[] {
  const { cpuPercent } = resourcesPerBroker(config, instance)
  const words = config.get('milena.instances.wrapper')?.match(/\S+/g) ?? []
  return words.map((word) =>
    word
      .replaceAll('{instance}', instance.id)
      .replaceAll('{cpu.percent}', String(cpuPercent))
      .replaceAll('{memory.bytes}', String(memorySize)),
  )
}

/** All of them can be changed while the brokers run. */
export function limitProperties(config: BrokerConfig, instance: Instance): Record<string, string> {
  const { bandwidthMb, brokers, partitionLimit, retentionPolicy } = instance
  return {
    'milena.limit.bytes.per.second': String(Math.floor((bandwidthMb * MEGABYTE) / brokers.length)),
    'milena.limit.cpu.percent': String(resourcesPerBroker(config, instance).cpuPercent),
    'milena.limit.partitions': String(partitionLimit),
    'milena.limit.storage.bytes': String(storagePerBroker(config, instance)),
    'milena.limit.storage.policy': retentionPolicy === 'time_base' ? 'delete' : 'reject',
  }
}
