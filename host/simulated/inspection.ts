// Answers the assertions of one simulated machine.

import type { Inspection } from '../inspection.ts'
import { getOrCreate } from '../memory/maps.ts'
import type { SimulatedDisk } from './disk.ts'
import type { VirtualTime } from './virtual-time.ts'

/** By simulation, and then by class. */
const instances = new WeakMap<VirtualTime, Map<unknown, unknown>>()

export function inspectionOf(disk: SimulatedDisk, time: VirtualTime): Inspection {
  if (!instances.has(time)) instances.set(time, new Map())
  const shared = instances.get(time)!
  return {
    // Windows cannot fsync a directory, so nothing is promised there.
    isDurable: (path, position = 0, end = 0) => disk.options.hasWindowsRules || disk.isDurable(path, position, end),
    shared: <T>(kind: new () => T) => getOrCreate(shared, kind, () => new kind()) as T,
  }
}
