// Kafka's clients and tools act on all that the metadata shows, and know neither cores nor reserved topics. So they are
// shown only what they can use. Milena's own tools know both, and are shown the cluster as it is.

import { SOFTWARE } from '../../../client/connection/peer-client.ts'
import { hasFurtherCores, nodeOf } from '../../../protocol/broker-ids.ts'
import type { BrokersImage } from '../../metadata/image.ts'
import type { RequestContext } from './handler.ts'

/** Any client can claim this, so it must grant no right. The connections of the local client have negative ids. */
export const isOwnTool = ({ clientSoftwareName, connectionId }: RequestContext): boolean =>
  clientSoftwareName === SOFTWARE.clientSoftwareName || connectionId < 0

/**
 * In a cluster with cores, a broker without a rack shows its node as its rack, so that tools keep replicas on different
 * nodes. That includes nodes with one core, because the tools want a rack for all brokers or for none.
 */
export function withNodeRacks<Row extends { readonly nodeId: number; readonly rack: string | null }>(
  rows: Row[],
  brokers: BrokersImage,
): Row[] {
  if (rows.length === 0 || !hasFurtherCores(brokers)) return rows
  return rows.map((row) => ({ ...row, rack: row.rack || `node-${nodeOf(row.nodeId)}` }))
}
