// Injected faults of a disk are meant for the broker, and not for the operator who changes its files.

import type { SimulatedNode } from '../../host/simulated/node.ts'

/** Lifts the injected errors and the limits of space of all media while `run` runs. */
export function unhindered<Result>({ disk }: SimulatedNode, run: () => Result): Result {
  const restores = disk.media.map((medium) => {
    const { fault, options } = medium
    const { capacity } = options
    medium.fault = null
    delete options.capacity
    return () => {
      medium.fault = fault
      if (capacity !== undefined) options.capacity = capacity
    }
  })
  const { lacksDescriptor } = disk
  disk.lacksDescriptor = null
  try {
    return run()
  } finally {
    disk.lacksDescriptor = lacksDescriptor
    for (const restore of restores) restore()
  }
}
