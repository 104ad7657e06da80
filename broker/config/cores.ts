// Whether a node runs several brokers, one on each core. Every start reads this file; the rest is in assembly/cores/.

import { isFurtherCore } from '../../protocol/broker-ids.ts'

/** In each log directory. It holds the log directories of the further cores, named 1, 2 and so on. */
export const CORES_DIRECTORY = 'milena-cores'
export const MAX_CORES = 64
/** With the default step, the ports of 21 cores would reach that of the REST API. */
const MAX_AUTO_CORES = 16

export function coresFault(text: string): string | null {
  const isValid = text === 'auto' || (/^[1-9]\d?$/.test(text) && Number(text) <= MAX_CORES)
  return isValid ? null : `Must be auto, or a number from 1 to ${MAX_CORES}`
}

/** `text` is the value of milena.cores. */
export function coreCount(text: string, countCpus: () => number): number {
  return text === 'auto' ? Math.min(MAX_AUTO_CORES, countCpus()) : Number(text)
}

/** Why a node should not take this id, if it is that of another node's core. */
export function reservedIdFault(nodeId: number): string | null {
  if (!isFurtherCore(nodeId)) return null
  return `node.id ${nodeId} is among the ids from 2140000001 to 2146999999, which name the further cores of other nodes`
}
