// Answers the assertions of one simulated machine.

import type { Inspection } from '../inspection.ts'
import type { SimulatedDisk } from './disk.ts'
import type { VirtualTime } from './virtual-time.ts'

/** By simulation, then by cluster, and then by class. */
const instances = new WeakMap<VirtualTime, Map<string, Map<unknown, unknown>>>()

export function inspectionOf(disk: SimulatedDisk, time: VirtualTime, cluster: string): Inspection {
  if (!instances.has(time)) instances.set(time, new Map())
  const shared = instances.get(time)!.getOrInsertComputed(cluster, () => new Map())
  return {
    // Windows cannot fsync a directory, so nothing is promised there.
    isDurable: (path, position = 0, end = 0) => disk.options.hasWindowsRules || disk.isDurable(path, position, end),
    shared: <T>(kind: new () => T) => shared.getOrInsertComputed(kind, () => new kind()) as T,
  }
}
