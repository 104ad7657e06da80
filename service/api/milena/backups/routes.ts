// The restore points of the cluster and of its dedicated instances, for the cluster's administrators.

import { Type } from 'typebox'
import { INSTANCE_BACKUPS, isEnding, toBeRestored } from '../../../../broker/api/service-port.ts'
import { backupRisks, riskJson } from '../../../../client/admin/backup-review.ts'
import { callBackups } from '../../../../client/admin/backups.ts'
import { StoreError } from '../../../../host/object-store.ts'
import type { BackupRequest, BackupResults, PointSummary } from '../../../../protocol/backups.ts'
import type { Caller } from '../../../caller.ts'
import { invalid, unavailable } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { type Instance, RESTORING_FORMAT } from '../../../instances/definition.ts'
import { InstanceError, unknownInstance } from '../../../instances/errors.ts'
import { type AdminContext, authorize } from '../context.ts'
import { BackupState, PointDetails, RestorePoint, TakenPoint } from './schemas.ts'

const POINTS = '/milena/v1/backups/points'
const INSTANCE = '/milena/v1/backups/instances/{instance_id}'
const READ = { method: 'GET', access: 'admin', audit: null } as const
const PointId = Type.String({ pattern: '^\\d{1,16}$' })
const InstanceParams = Type.Object({ instance_id: Type.String() })
const Points = Type.Object({ points: Type.Array(RestorePoint) })

const shown = ({
  id,
  timeMs,
  completeMs,
  pin,
  tieredSize,
  downloadSize,
  damage,
  omissions,
}: PointSummary): RestorePoint => ({
  id,
  time: timeMs,
  complete_time: completeMs,
  pin,
  tiered_size: tieredSize,
  download_size: downloadSize,
  ...(damage !== undefined && { damage }),
  ...(omissions !== undefined && { omissions: [...omissions] }),
})

export function backupRoutes(context: AdminContext, { store, clients }: InstanceContext): Route[] {
  const { catalog, tiering } = context.services

  function call<Kind extends keyof BackupResults>(caller: Caller, kind: Kind, request?: BackupRequest) {
    authorize(context, caller, 'alter', 'cluster')
    return callBackups(context.localClient.as(caller), kind, request)
  }

  async function instanceOf(caller: Caller, id: string): Promise<Instance> {
    authorize(context, caller, 'alter', 'cluster')
    await catalog.sync()
    const instance = store.get(id)
    if (instance === undefined) throw unknownInstance(id)
    return instance
  }

  async function pointsOf({ id }: Instance): Promise<readonly PointSummary[]> {
    try {
      return (await tiering?.backups?.pointsOfInstance(id)) ?? []
    } catch (error) {
      throw error instanceof StoreError ? unavailable(`The bucket cannot be read: ${error.message}`) : error
    }
  }

  return [
    route({
      ...READ,
      paths: ['/milena/v1/backups'],
      summary: 'Says what a disaster would lose, in the cluster and in its instances',
      responses: { 200: BackupState },
      handle: async ({ caller }) => {
        const status = await call(caller, 'status')
        const instances = store.all().filter((instance) => !isEnding(instance))
        return jsonResponse(200, {
          has_bucket: status !== null,
          age_ms: status?.ageMs ?? null,
          risks: Array.from(backupRisks(status, []), riskJson),
          checked_time: status?.checkedMs ?? null,
          instances: instances.map(({ id, name }) => {
            const { isSaved = false, problem = null } = catalog.get(INSTANCE_BACKUPS, id)?.value ?? {}
            return { id, name, is_saved: isSaved, problem }
          }),
        })
      },
    }),
    route({
      ...READ,
      paths: [POINTS],
      summary: 'Lists the restore points, oldest first',
      responses: { 200: Points },
      handle: async ({ caller }) => jsonResponse(200, { points: (await call(caller, 'list')).map(shown) }),
    }),
    route({
      ...READ,
      paths: [`${POINTS}/{id}`],
      summary: 'Describes a restore point, with its topics and queues',
      params: Type.Object({ id: PointId }),
      responses: { 200: PointDetails },
      handle: async ({ caller, params }) => {
        const point = await call(caller, 'describe', { point: params.id })
        const topics = point.topics.map(({ name, partitionCount, partitions, size }) => ({
          name,
          partition_count: partitionCount,
          saved_partition_count: partitions.length,
          offset_count: partitions.reduce((all, { start, end }) => all + end - start, 0),
          size,
        }))
        const queues = point.queues?.map(({ groupIds, topics, partitionCount, savedPartitionCount, ...queue }) => ({
          ...queue,
          group_ids: [...groupIds],
          topics: [...topics],
          partition_count: partitionCount,
          saved_partition_count: savedPartitionCount,
        }))
        return jsonResponse(200, { ...shown(point), group_count: point.groupCount, topics, ...(queues && { queues }) })
      },
    }),
    route({
      method: 'POST',
      paths: [POINTS],
      summary: 'Takes a restore point, which is not thinned out',
      access: 'admin',
      responses: { 201: TakenPoint },
      audit: null,
      isAuditedByHandler: true,
      handle: async ({ caller }) => {
        const point = await call(caller, 'take')
        return jsonResponse(201, { ...shown(point), lacking: [...point.lacking] })
      },
    }),
    route({
      ...READ,
      paths: [`${INSTANCE}/points`],
      summary: "Lists an instance's restore points, oldest first",
      params: InstanceParams,
      responses: { 200: Points },
      handle: async ({ caller, params }) =>
        jsonResponse(200, { points: (await pointsOf(await instanceOf(caller, params.instance_id))).map(shown) }),
    }),
    route({
      method: 'POST',
      paths: [`${INSTANCE}/restore`],
      summary: 'Begins to restore an instance whose brokers are all down, by default from its newest point',
      access: 'admin',
      params: InstanceParams,
      body: Type.Object({ point: Type.Optional(PointId) }),
      responses: { 204: null },
      audit: { name: 'restoreInstance', resources: ({ params }) => [{ type: 'kafka', id: params.instance_id }] },
      handle: async ({ caller, params, body: { point = null } }) => {
        const points = await pointsOf(await instanceOf(caller, params.instance_id))
        if (!points.some(({ id }) => point === null || id === point))
          throw invalid('The instance has no such restore point.')
        await store.update(params.instance_id, (current) => {
          caller.confirm()
          const isDown = store.allBrokersOf(current).every(({ state }) => state !== 'running' && state !== 'starting')
          if (isEnding(current) || (current.state !== 'restoring' && !isDown)) {
            throw new InstanceError('status-forbids', 'Only an instance whose brokers are all down can be restored.')
          }
          const restoring = toBeRestored(current, point)
          return { ...restoring, restore: { ...restoring.restore!, isAlone: true }, format: RESTORING_FORMAT }
        })
        return NO_CONTENT
      },
    }),
    route({
      method: 'POST',
      paths: [`${INSTANCE}/confirmation`],
      summary: 'Lets the deletions of an instance begin, after a restore, a recovery of its metadata or an adoption',
      access: 'admin',
      params: InstanceParams,
      responses: { 204: null },
      audit: { name: 'confirmInstanceRestore', resources: ({ params }) => [{ type: 'kafka', id: params.instance_id }] },
      handle: async ({ caller, params }) => {
        const instance = await instanceOf(caller, params.instance_id)
        const client = await clients.service(instance)
        caller.confirm()
        await callBackups(client, 'confirm')
        await store.update(instance.id, ({ restore, ...confirmed }) =>
          restore && confirmed.state === 'running' && restore.placedAtMs === instance.restore?.placedAtMs
            ? confirmed
            : null,
        )
        return NO_CONTENT
      },
    }),
  ]
}
