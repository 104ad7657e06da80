// The brokers with their disks and their shares of the partitions, and a broker's configs.

import { Type } from 'typebox'
import { faultTextsOf, kindsOf } from '../../../../broker/api/service-port.ts'
import type { BrokerImage, MetadataImage } from '../../../../broker/metadata/image.ts'
import { describeConfigs } from '../../../../client/admin/configs.ts'
import { describeLogDirs, type LogDir } from '../../../../client/admin/log-dirs.ts'
import type { ProblemKind } from '../../../../protocol/messages/cluster/list-problems.ts'
import { faultsOfBroker } from '../../../../protocol/problem-entries.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import { notFound } from '../../keystone/common.ts'
import { type AdminContext, authorize } from '../context.ts'
import { MAX_AGE_MS } from '../problems/views.ts'
import { partitionsOf } from './layout.ts'
import { Cluster, Config } from './schemas.ts'
import { askController, votersOf } from './voters.ts'

export const brokerRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/milena/v1/brokers'],
    summary: 'Lists the brokers, with their zones, states, disks, leaders and replicas, and the voters',
    access: 'domain:read-only',
    responses: { 200: Cluster },
    audit: null,
    handle: async ({ caller }) => {
      authorize(context, caller, 'describe', 'cluster')
      const { metadata, controller, clusterId, problems } = context.services
      const client = context.localClient.as(caller)
      const [{ logDirs, failures }, quorum, kinds] = await Promise.all([
        describeLogDirs(client),
        askController(context.services, client),
        problems.ofCluster(MAX_AGE_MS).then(kindsOf),
      ])
      const { totals, byBroker } = count(metadata.image)
      const respondingIds = new Set(logDirs.map(({ brokerId }) => brokerId))
      // Only a controller fences a broker, so without one the metadata is out of date.
      const lostIds = new Set(
        failures.flatMap(({ brokerId, error }) => (!quorum && error.isConnectionLoss ? brokerId : [])),
      )
      const voters = votersOf(context.services, quorum, kinds, respondingIds)
      const hasController = controller.controllerId >= 0 && !voters.some(({ state }) => state === 'leaderless')
      const brokers = [...metadata.image.brokers.values()].map((broker) => ({
        id: broker.id,
        zone: broker.rack,
        state: lostIds.has(broker.id) ? 'down' : stateOf(broker),
        faults: lostIds.has(broker.id) ? [] : faultsOf(broker, kinds),
        listeners: broker.endPoints.map(({ name, host, port }) => ({ name, host, port })),
        ...byBroker(broker.id),
        disks: logDirs.filter(({ brokerId }) => brokerId === broker.id).map(diskOf),
        disks_error: failures.find(({ brokerId }) => brokerId === broker.id)?.error.message ?? null,
      }))
      return jsonResponse(200, {
        cluster_id: clusterId,
        controller_id: hasController ? controller.controllerId : null,
        ...totals,
        brokers: brokers.sort((a, b) => a.id - b.id),
        voters,
      })
    },
  }),
  route({
    method: 'GET',
    paths: ['/milena/v1/brokers/{broker_id}/configs'],
    summary: "Lists a broker's configs, without the values of secrets",
    access: 'domain:read-only',
    params: Type.Object({ broker_id: Type.String({ pattern: '^(0|[1-9]\\d{0,9})$' }) }),
    responses: { 200: Type.Object({ configs: Type.Array(Config) }) },
    audit: null,
    handle: async ({ caller, params: { broker_id: name } }) => {
      authorize(context, caller, 'describeConfigs', 'cluster')
      if (!context.services.metadata.image.brokers.has(Number(name))) throw notFound('broker')
      const client = context.localClient.as(caller)
      const entries = await describeConfigs(client, { type: 'broker', name }, { includeDocumentation: true })
      const configs = entries.map(({ name, value, source, isSensitive, isReadOnly, documentation }) => {
        return { name, value, source, secret: isSensitive, read_only: isReadOnly, documentation }
      })
      return jsonResponse(200, { configs })
    },
  }),
]

const stateOf = ({ fenced, inControlledShutdown }: BrokerImage) =>
  fenced ? 'down' : inControlledShutdown ? 'stopping' : 'up'

/** The metadata comes first, because it can be newer than the list of problems. */
function faultsOf(broker: BrokerImage, kinds: readonly ProblemKind[]): string[] {
  const recorded = faultTextsOf(broker)
  return recorded.length > 0 || broker.fenced ? recorded : faultsOfBroker(kinds, broker.id)
}

const diskOf = ({ path, isOffline, totalBytes, usableBytes, replicas }: LogDir) => ({
  path,
  offline: isOffline,
  total_bytes: totalBytes,
  usable_bytes: usableBytes,
  log_bytes: isOffline ? null : replicas.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
})

function count(image: MetadataImage) {
  const totals = { partitions: 0, offline_partitions: 0, unpreferred_leaders: 0, reassignments: 0 }
  const counts = new Map<number, { leaders: number; replicas: number; out_of_sync_replicas: number }>()
  const byBroker = (id: number) => {
    if (!counts.has(id)) counts.set(id, { leaders: 0, replicas: 0, out_of_sync_replicas: 0 })
    return counts.get(id)!
  }
  for (const { leader, replicas, isr, isMoving } of partitionsOf(image)) {
    totals.partitions++
    if (isMoving) totals.reassignments++
    if (leader < 0) totals.offline_partitions++
    else byBroker(leader).leaders++
    if (leader >= 0 && leader !== replicas[0]) totals.unpreferred_leaders++
    for (const id of replicas) {
      byBroker(id).replicas++
      if (!isr.includes(id)) byBroker(id).out_of_sync_replicas++
    }
  }
  return { totals, byBroker }
}
