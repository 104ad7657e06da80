// Nodes that refuse the cluster's metadata because they have seen changes that it lacks. Such a node may have exited,
// and cannot be asked. It has left its position in etcd, which it removes once it accepts the metadata again.

import { within } from '../../../host/scheduling/sleep.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { EtcdError } from '../../controller/backends/etcd/etcd-error.ts'
import type { CopyMark } from '../../controller/backends/metadata-copy.ts'
import { stalenessOf } from '../../metadata/history.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { check, nodeSubject } from '../condition.ts'
import { itsMachine, itsSession } from '../resources.ts'

/** The result of a slower read is used by the next check. */
const READ_WAIT_MS = 500

export const newerMetadata = check({
  what: 'the copies of the metadata',
  conditions: {
    node_has_newer_metadata: {
      severity: 'critical',
      title: 'Nodes stay out because they have newer metadata than the cluster',
      meaning:
        'The cluster runs on metadata that was rolled back, as by a snapshot of a disk. Acknowledged records may be ' +
        'missing, deleted users and ACLs may be back, and each further write adds to the difference.',
      remedy:
        'Stop the clients, keep the disks of these nodes, and choose the metadata to keep with ' +
        '`milena metadata recover`, as the manual says. Starting the nodes again does not help.',
      manual: 'guides/recover.md#a-node-has-newer-metadata',
      isSeenByAll: true,
      hasPlainDetail: true,
      breaks: [itsSession, itsMachine],
    },
  },
  start: ({ host, metadata, control, clusterId }) => {
    let offered: readonly CopyMark[] = []
    let reading: Promise<void> | null = null
    const read = async (): Promise<void> => {
      try {
        offered = await control.etcd!.offeredPositions()
      } catch (error) {
        // Another check lists an outage of etcd. The last positions stand until it has ended.
        if (!(error instanceof EtcdError)) throw error
      } finally {
        reading = null
      }
    }
    return async () => {
      // A node that has refused the metadata itself has nothing current to compare with.
      if (control.etcd === undefined || metadata.haltReason !== null) return []
      reading ??= read()
      await within(host.timers, READ_WAIT_MS, reading, undefined)
      const ofCluster = offered.filter((one) => one.clusterId === clusterId)
      return Array.from(nodesAhead(metadata.image, ofCluster), (nodeId) => ({
        name: 'node_has_newer_metadata' as const,
        subject: nodeSubject(nodeId),
      }))
    }
  },
})

function nodesAhead(image: MetadataImage, positions: readonly CopyMark[]): Set<number> {
  const ids = positions.flatMap((position) => {
    if (position.brokerId === undefined) return []
    const nodeId = nodeOf(position.brokerId)
    // A node that serves has accepted the metadata, even if the position of a core that it no longer has is left.
    if (image.brokers.get(nodeId)?.fenced === false) return []
    return stalenessOf(image, { nodeId, copied: position, applied: position }) === null ? [] : nodeId
  })
  return new Set(ids)
}
