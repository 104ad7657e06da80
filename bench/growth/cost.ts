// What one step of a workload costs a broker process.

import type { BrokerProcess } from '../load/broker.ts'
import { cpuSecondsByThread, resetPeak, residentSize } from '../sampler.ts'

export const MIB = 2 ** 20

export interface Cost {
  readonly cpuSeconds: number
  /** Resident bytes when the step began, and their maximum during it. Both include garbage. */
  readonly startSize: number
  readonly peakSize: number
}

function cpuSeconds(pid: number): number {
  return Object.values(cpuSecondsByThread(pid)).reduce((sum, seconds) => sum + seconds, 0)
}

export async function costOf({ pid }: BrokerProcess, step: () => Promise<unknown>): Promise<Cost> {
  resetPeak(pid)
  const startSize = residentSize(pid)
  const before = cpuSeconds(pid)
  await step()
  return { cpuSeconds: cpuSeconds(pid) - before, startSize, peakSize: residentSize(pid, 'VmHWM') }
}

/** The cost of the new process, from its start until `ready` resolves. */
export async function costOfRestart(broker: BrokerProcess, ready: () => Promise<unknown>): Promise<Cost> {
  await broker.stop()
  await broker.start()
  await ready()
  return { cpuSeconds: cpuSeconds(broker.pid), startSize: 0, peakSize: residentSize(broker.pid, 'VmHWM') }
}
