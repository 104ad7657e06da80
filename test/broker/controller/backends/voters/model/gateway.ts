// The HTTP that a member serves: etcd's JSON gateway for clients, and a few paths for other members.

import { chunked, errorResponse, type ModelRequest, sized } from '../../etcd/model-http.ts'
import { Refusal } from '../../etcd/model-store.ts'
import type { Member } from './member.ts'
import type { Request } from './raft.ts'

export const VERSION = '3.6.5'
const DATABASE_SIZE = String(1024 * 1024)

export function respondToPeer({ machine }: Member, { path, body }: ModelRequest): string {
  if (path === '/version') return sized(JSON.stringify({ etcdserver: VERSION, etcdcluster: '3.6.0' }))
  if (path === '/members') return sized(JSON.stringify([...machine.members]))
  if (path === '/raft/probing') return sized('{}')
  if (path !== '/members/hashkv') throw new Error(`the model of a member does not serve ${path}`)
  const hash = machine.hashes[JSON.parse(body).revision]
  return sized(hash === undefined ? 'mvcc: required revision is a future revision' : JSON.stringify({ hash }))
}

/** `newId` is for a member that the request adds. */
export async function respondToClient(
  member: Member,
  { path, body }: ModelRequest,
  newId: () => string,
): Promise<string> {
  await member.ready
  if (path === '/metrics') return sized(metricsOf(member))
  try {
    if (member.isLearner && path !== '/v3/maintenance/status')
      throw new Refusal(9, 400, 'rpc not supported for learner')
    if (member.raft.leaderId === null) throw new Refusal(14, 503, 'no leader')
    const fields = await execute(member, path, JSON.parse(body), newId)
    const response = { header: { ...member.machine.store.header, member_id: member.id }, ...fields }
    return path === '/v3/lease/keepalive' ? chunked(200, { result: response }) : sized(JSON.stringify(response))
  } catch (error) {
    if (error instanceof Refusal) return errorResponse(error, path)
    throw error
  }
}

async function execute(member: Member, path: string, request: Request, newId: () => string): Promise<object> {
  const { raft, machine } = member
  switch (path) {
    case '/v3/maintenance/status': {
      const sizes = { dbSize: DATABASE_SIZE, dbSizeInUse: DATABASE_SIZE }
      return { leader: raft.leaderId, raftAppliedIndex: String(raft.applied), isLearner: member.isLearner, ...sizes }
    }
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
  return member.propose(path, request)
}

function metricsOf({ raft }: Member): string {
  return [
    `etcd_mvcc_db_total_size_in_bytes ${DATABASE_SIZE}`,
    'etcd_server_quota_backend_bytes 2.147483648e+09',
    `etcd_server_has_leader ${Number(raft.leaderId !== null)}`,
    `etcd_disk_wal_fsync_duration_seconds_count ${raft.applied}`,
    '',
  ].join('\n')
}
