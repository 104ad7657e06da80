// Keeps a machine that was replaced from taking its node id back while its successor restarts. A broker that registers
// with none of its id's directories is a successor, and the controller records the former directories.
//
// A node that has started once without its disk looks the same, and must be able to return to that disk. So the former
// directories are refused only if they are on another machine: it has another address, or has run beside the successor.
//
// A machine runs all its cores or none. So core 0 is judged for all of them, and starts the others once it is admitted.

import { isFurtherCore, nodeOf } from '../../protocol/broker-ids.ts'
import { brokerAnnotations } from './controller-annotations.ts'
import type { BrokerImage, EndPoint, MetadataImage } from './image.ts'
import { leaderlessPartitions } from './partition-search.ts'

export interface Applicant {
  readonly brokerId: number
  readonly logDirs: readonly string[]
  readonly listeners: readonly Pick<EndPoint, 'host' | 'port'>[]
}

export const sharesDirectory = ({ logDirs }: Pick<Applicant, 'logDirs'>, others: readonly string[] = []): boolean =>
  logDirs.some((id) => others.includes(id))

/** The registered broker, if the applicant has directories from before it, and none of the present ones. */
export function successorOf({ brokers, configs }: MetadataImage, applicant: Applicant): BrokerImage | undefined {
  const broker = brokers.get(applicant.brokerId)
  if (broker === undefined || sharesDirectory(applicant, broker.logDirs)) return undefined
  return sharesDirectory(applicant, brokerAnnotations(configs, broker.id).formerDirs) ? broker : undefined
}

export function isReplacedMachine(image: MetadataImage, applicant: Applicant): boolean {
  const { brokerId, logDirs, listeners } = applicant
  const successor = successorOf(image, applicant)
  if (successor === undefined || isFurtherCore(brokerId)) return false
  const hasItsAddress = listeners.every(({ host, port }) =>
    successor.endPoints.some((one) => one.host === host && one.port === port),
  )
  if (hasItsAddress && !sharesDirectory(applicant, brokerAnnotations(image.configs, brokerId).rivalDirs)) return false
  const isOnApplicant = (id: number, directory = '') =>
    id === brokerId ? logDirs.includes(directory) : nodeOf(id) === brokerId && precedes(image, id, directory, successor)
  // The applicant may have the only copy of a partition that waits for its disk.
  return !leaderlessPartitions(image).some(({ partition: { replicas, directories } }) =>
    replicas.some((id, place) => isOnApplicant(id, directories[place])),
  )
}

/** Whether a further core had the directory before the successor came, which may have fewer cores. */
function precedes({ brokers, configs }: MetadataImage, id: number, directory: string, successor: BrokerImage): boolean {
  const isFormer = brokerAnnotations(configs, id).formerDirs?.includes(directory) === true
  return isFormer || (brokers.get(id)?.epoch ?? -1n) < successor.epoch
}
