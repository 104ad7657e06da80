// The HTTP that a member serves: etcd's JSON gateway for clients, and a few paths for other members.

import { chunked, errorResponse, type ModelRequest, sized } from '../../etcd/model-http.ts'
import { Refusal } from '../../etcd/model-store.ts'
import type { Member } from './member.ts'
import type { Request } from './raft.ts'

export const VERSION = '3.6.5'
export const QUOTA = 2 ** 31

/** What all members report of their database files, which the model lacks. Only a test changes it for the worse. */
export class Database {
  size = 1024 * 1024
  readonly usedSize = this.size
  /** With either, the members take no more data. */
  alarm: 'NOSPACE' | 'CORRUPT' | null = null
  /** Whether the disks have room for the copy that a defragmentation makes. */
  canShrink = true
}

/** What a member's gateway needs of its process. */
export interface Surroundings {
  readonly database: Database
  /** For a member that a request adds. */
  newId(): string
}

export function respondToPeer({ machine }: Member, { path, body }: ModelRequest): string {
  if (path === '/version') return sized(JSON.stringify({ etcdserver: VERSION, etcdcluster: '3.6.0' }))
  if (path === '/members') return sized(JSON.stringify([...machine.members]))
  if (path === '/raft/probing') return sized('{}')
  if (path !== '/members/hashkv') throw new Error(`the model of a member does not serve ${path}`)
  const hash = machine.hashes[JSON.parse(body).revision]
  return sized(hash === undefined ? 'mvcc: required revision is a future revision' : JSON.stringify({ hash }))
}

export async function respondToClient(
  member: Member,
  { path, body }: ModelRequest,
  around: Surroundings,
): Promise<string> {
  await member.ready
  if (path === '/metrics') return sized(metricsOf(member, around.database))
  try {
    if (member.isLearner && path !== '/v3/maintenance/status')
      throw new Refusal(9, 400, 'rpc not supported for learner')
    if (member.raft.leaderId === null) throw new Refusal(14, 503, 'no leader')
    const fields = await execute(member, path, JSON.parse(body), around)
    const response = { header: { ...member.machine.store.header, member_id: member.id }, ...fields }
    return path === '/v3/lease/keepalive' ? chunked(200, { result: response }) : sized(JSON.stringify(response))
  } catch (error) {
    if (error instanceof Refusal) return errorResponse(error, path)
    throw error
  }
}

async function execute(member: Member, path: string, request: Request, around: Surroundings): Promise<object> {
  const { raft, machine } = member
  const { database, newId } = around
  const { alarm } = database
  switch (path) {
    case '/v3/maintenance/status': {
      const sizes = { dbSize: String(database.size), dbSizeInUse: String(database.usedSize) }
      const state = { leader: raft.leaderId, raftAppliedIndex: String(raft.applied), isLearner: member.isLearner }
      return { ...state, ...sizes, ...(alarm && { errors: [`memberID:${member.id} alarm:${alarm} `] }) }
    }
    case '/v3/maintenance/defragment':
      if (!database.canShrink) throw new Refusal(2, 500, 'no space left on device')
      database.size = database.usedSize
      return {}
    case '/v3/maintenance/alarm':
      if (request.action === 'DEACTIVATE' && request.alarm === alarm) database.alarm = null
      return { alarms: alarm === null ? [] : [{ memberID: member.id, alarm }] }
    case '/v3/maintenance/transfer-leadership':
      await member.handOverTo(request.targetID)
      return {}
    case '/v3/cluster/member/list':
      return {
        members: Array.from(machine.members, ([ID, { url, isLearner }]) => ({ ID, peerURLs: [url], isLearner })),
      }
    case '/v3/cluster/member/add':
      return member.propose(path, { ...request, ID: newId() })
    case '/v3/lease/keepalive':
      return member.renew(request.ID)
    case '/v3/kv/range':
      await member.catchUp()
      return machine.store.range(request)
    case '/v3/kv/txn':
      if ([...request.success, ...request.failure].some((one) => one.request_range === undefined)) break
      await member.catchUp()
      return machine.store.txn(request)
  }
  if (alarm === 'CORRUPT') throw new Refusal(15, 500, 'corrupt cluster')
  if (alarm === 'NOSPACE' && /\/(put|txn|grant)$/.test(path)) throw new Refusal(8, 429, 'mvcc: database space exceeded')
  return member.propose(path, request)
}

function metricsOf({ raft }: Member, { size }: Database): string {
  return [
    `etcd_mvcc_db_total_size_in_bytes ${size}`,
    `etcd_server_quota_backend_bytes ${QUOTA.toExponential()}`,
    `etcd_server_has_leader ${Number(raft.leaderId !== null)}`,
    `etcd_disk_wal_fsync_duration_seconds_count ${raft.applied}`,
    '',
  ].join('\n')
}
