// DescribeClients, inside MilenaCall. It needs Describe on the cluster, and names only resources that the caller may
// describe. A tenant of an instance does not see the operator's listener.

import { NO_GROUPS } from '../../../../protocol/acl.ts'
import { bytesPerSecond, DescribeClients } from '../../../../protocol/messages/cluster/describe-clients.ts'
import { type ClientIdentity, type ClientRefusal, claimsToBeBroker } from '../../../network/clients/client.ts'
import type { ClientRecord } from '../../../network/clients/client-history.ts'
import { MAX_DEPARTED_CLIENTS } from '../../../network/clients/client-list.ts'
import { Traffic } from '../../../network/clients/traffic.ts'
import type { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { served } from './call.ts'

export const MAX_LISTED_CLIENTS = 5000
/** If there are too many clients, the lowest ranks are listed. Within a rank, the busiest come first. */
const RANKS = { remembered: 0, user: 1, stranger: 2 }

interface Row extends ClientRecord {
  readonly rank: number
  readonly traffic: Traffic
  connections: number
}

function newRow(record: ClientRecord, rank: keyof typeof RANKS): Row {
  return { ...record, rank: RANKS[rank], traffic: new Traffic(), connections: 0 }
}

export const describeClients = served(DescribeClients, async ({ services, access }, request) => {
  const { clientList, config, host } = services
  const nowMs = host.clock.now()
  const histories = [clientList.ofUsers, clientList.ofStrangers]
  const monotonicMs = host.clock.monotonic()
  const rows = new Map<string, Row>()
  for (const history of histories) {
    for (const [key, record] of history.records(nowMs)) rows.set(key, newRow(record, 'remembered'))
  }
  const departed = [...clientList.departed.values()].filter(({ traffic }) => !traffic.isIdle(monotonicMs))
  for (const client of [...clientList.connected, ...departed]) {
    const { key, identity, hasSentRequest, isLoggedIn } = client
    if (!rows.has(key) && !request.includeAll && (!hasSentRequest || isBroker(services, identity))) continue
    const row = rows.get(key) ?? newRow({ identity, oldVersions: [], refusals: [] }, isLoggedIn ? 'user' : 'stranger')
    rows.set(key, row)
    row.traffic.add(client.traffic, monotonicMs)
    if (clientList.connected.has(client)) row.connections++
  }
  const hiddenListener = access.isTenant ? config.get('milena.operator.listener')?.toUpperCase() : undefined
  const search = request.search.toLowerCase()
  const found = [...rows.values()].filter(({ identity, oldVersions, refusals }) => {
    if ((request.onlyOld && oldVersions.length === 0) || (request.onlyRefused && refusals.length === 0)) return false
    return identity.listener !== hiddenListener && searchedText(identity).includes(search)
  })
  const ranked = found
    .map((row) => ({ row, rates: row.traffic.rates(monotonicMs) }))
    .sort((a, b) => a.row.rank - b.row.rank || bytesPerSecond(b.rates) - bytesPerSecond(a.rates))
  const isAtLimit = found.length > MAX_LISTED_CLIENTS || departed.length === MAX_DEPARTED_CLIENTS
  return {
    clients: ranked.slice(0, MAX_LISTED_CLIENTS).map(({ row: { identity, refusals, ...row }, rates }) => ({
      ...identity,
      ...row,
      ...rates,
      refusals: refusals.map((refusal) => ({ ...refusal, reason: reasonFor(access, refusal) })),
    })),
    isTruncated: isAtLimit || histories.some((history) => history.isTruncated(nowMs)),
  }
})

/** A client cannot hide behind a broker's client id unless it also has a broker's rights. */
function isBroker({ authorizer }: Services, identity: ClientIdentity): boolean {
  const { user, address } = identity
  if (user === null || !claimsToBeBroker(identity) || authorizer.isTenant(user)) return false
  return authorizer.mayActAsBroker({ principal: user, groups: NO_GROUPS }, address)
}

const searchedText = ({ clientId, softwareName, softwareVersion, user, address }: ClientIdentity): string =>
  [clientId, softwareName, softwareVersion, user, address].join(' ').toLowerCase()

function reasonFor(access: Access, { reason, resource }: ClientRefusal): string {
  if (resource === undefined || resource.type === 'cluster') return reason
  return `${reason} ${access.allows('describe', resource.type, resource.name) ? resource.name : '(name hidden)'}`
}
