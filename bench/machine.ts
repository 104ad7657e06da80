// The hardware and software of a benchmark run, printed at the top of every result file.

import { cpus, release, totalmem } from 'node:os'
import { version } from '../cli/version.ts'

export interface Machine {
  readonly processor: string
  readonly memoryGiB: number
  readonly kernel: string
  readonly node: string
  readonly milena: string
}

export function machine(): Machine {
  const processors = cpus()
  return {
    processor: `${processors.length} × ${processors[0]?.model ?? 'unknown'}`,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.version,
    milena: version(),
  }
}

export function describe({ processor, memoryGiB, kernel, node, milena }: Machine): string {
  return `${processor}, ${memoryGiB} GiB, Linux ${kernel}; Milena ${milena} on Node ${node}`
}
