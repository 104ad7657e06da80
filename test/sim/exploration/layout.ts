// The partition that is explored. The tables of steps and the memoized states depend on it, so a partition of two
// replicas is explored in a worker, which has its own copy of every module (worker.ts).

import { workerData } from 'node:worker_threads'

export const IS_PAIR = workerData?.bounds?.isPair === true
export const NODE_IDS: readonly number[] = IS_PAIR ? [1, 2] : [1, 2, 3]
export const MIN_ISR = IS_PAIR && workerData.bounds.needsBoth !== true ? 1 : 2
