// What can be ordered. A product is a set of limits, under the names that DMS clients know. It reserves no hardware.

import { InstanceError } from './errors.ts'

export const ENGINE_VERSIONS = ['1.1.0', '2.3.0', '2.7', '3.x'] as const
export const MAX_BROKERS = 30
export const MAX_STORAGE_GB = 900_000

export interface Product {
  readonly id: string
  readonly specCode: string
  /** The limits and the storage are for each broker, as in the v2 flavors, and not for the whole instance. */
  readonly isPerBroker: boolean
  readonly bandwidthMb: number
  readonly partitions: number
  /** The default, and no minimum. */
  readonly storageGb: number
  /** These two are for each broker in every product. */
  readonly cores: number
  readonly memoryGb: number
  /** Shown only. */
  readonly tps: number
}

type Sizes = Omit<Product, 'id' | 'specCode' | 'isPerBroker' | 'cores' | 'memoryGb'>

const machine = (cores: number) => ({ cores, memoryGb: 2 * cores })

const whole = (id: string, name: string, cores: number, sizes: Sizes): Product => ({
  id,
  specCode: `dms.instance.kafka.cluster.c3.${name}`,
  isPerBroker: false,
  ...machine(cores),
  ...sizes,
})

const flavor = (id: string, cores: number, sizes: Sizes): Product => ({
  id,
  specCode: id,
  isPerBroker: true,
  ...machine(cores),
  ...sizes,
})

export const PRODUCTS: readonly Product[] = [
  whole('00300-30308-0--0', 'mini', 1, { bandwidthMb: 100, partitions: 300, storageGb: 600, tps: 50_000 }),
  whole('00300-30310-0--0', 'small', 2, { bandwidthMb: 300, partitions: 900, storageGb: 1200, tps: 100_000 }),
  whole('00300-30312-0--0', 'middle', 4, { bandwidthMb: 600, partitions: 1800, storageGb: 2400, tps: 200_000 }),
  whole('00300-30314-0--0', 'high', 8, { bandwidthMb: 1200, partitions: 1800, storageGb: 4800, tps: 300_000 }),
  flavor('s6.2u4g.cluster.small', 2, { bandwidthMb: 40, partitions: 100, storageGb: 100, tps: 20_000 }),
  flavor('c6.2u4g.cluster', 2, { bandwidthMb: 100, partitions: 250, storageGb: 100, tps: 30_000 }),
  flavor('c6.4u8g.cluster', 4, { bandwidthMb: 200, partitions: 500, storageGb: 100, tps: 100_000 }),
  flavor('c6.8u16g.cluster', 8, { bandwidthMb: 375, partitions: 1000, storageGb: 100, tps: 150_000 }),
  flavor('c6.12u24g.cluster', 12, { bandwidthMb: 625, partitions: 1500, storageGb: 100, tps: 200_000 }),
  flavor('c6.16u32g.cluster', 16, { bandwidthMb: 750, partitions: 2000, storageGb: 100, tps: 250_000 }),
]

/** Throws InstanceError. */
export function productOf(id: string): Product {
  const product = PRODUCTS.find((one) => one.id === id)
  if (product !== undefined) return product
  throw new InstanceError('unknown-product', `The product must be one of ${PRODUCTS.map((one) => one.id).join(', ')}.`)
}

/** The limits of a whole instance. */
export function sizesOf({ isPerBroker, bandwidthMb, partitions, storageGb }: Product, brokerCount: number) {
  const factor = isPerBroker ? brokerCount : 1
  return { bandwidthMb: bandwidthMb * factor, partitionLimit: partitions * factor, storageGb: storageGb * factor }
}
