// DescribeClients, inside MilenaCall. It needs Describe on the cluster, and names only resources that the caller may
// describe. A tenant of an instance does not see the operator's listener.

import { CLUSTER_NAME } from '../../../../protocol/acl.ts'
import { DescribeClients } from '../../../../protocol/messages/cluster/describe-clients.ts'
import type { ClientIdentity, ClientRefusal } from '../../../network/clients/client.ts'
import type { ClientRecord } from '../../../network/clients/client-history.ts'
import type { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { served } from './call.ts'

export const MAX_LISTED_CLIENTS = 5000

export const describeClients = served(DescribeClients, async ({ services, access }, request) => {
  const { clientList, config, host } = services
  const nowMs = host.clock.now()
  const histories = [clientList.ofUsers, clientList.ofStrangers]
  // The order of insertion decides who is listed at the limit: the histories, then those who have logged in.
  const rows = new Map<string, ClientRecord & { connections: number }>()
  for (const history of histories) {
    for (const [key, record] of history.records(nowMs)) rows.set(key, { ...record, connections: 0 })
  }
  const connected = [...clientList.connected].sort((a, b) => Number(b.isLoggedIn) - Number(a.isLoggedIn))
  for (const { key, identity, hasSentRequest } of connected) {
    const row = rows.get(key)
    if (row !== undefined) row.connections++
    else if (request.includeAll || (hasSentRequest && !isBroker(services, identity))) {
      rows.set(key, { identity, oldVersions: [], refusals: [], connections: 1 })
    }
  }
  const hiddenListener = access.isTenant ? config.get('milena.operator.listener')?.toUpperCase() : undefined
  const search = request.search.toLowerCase()
  const found = [...rows.values()].filter(({ identity, oldVersions, refusals }) => {
    if ((request.onlyOld && oldVersions.length === 0) || (request.onlyRefused && refusals.length === 0)) return false
    return identity.listener !== hiddenListener && searchedText(identity).includes(search)
  })
  return {
    clients: found.slice(0, MAX_LISTED_CLIENTS).map(({ identity, refusals, ...row }) => ({
      ...identity,
      ...row,
      refusals: refusals.map((refusal) => ({ ...refusal, reason: reasonFor(access, refusal) })),
    })),
    isTruncated: found.length > MAX_LISTED_CLIENTS || histories.some((history) => history.isTruncated(nowMs)),
  }
})

/** A client cannot hide behind a broker's client id unless it also has a broker's rights. */
function isBroker({ authorizer }: Services, { clientId, user, address }: ClientIdentity): boolean {
  if (user === null || !/^broker-\d/.test(clientId ?? '') || authorizer.isTenant(user)) return false
  return authorizer.decide({ principal: user, clientHost: address }, 'clusterAction', 'cluster', CLUSTER_NAME).isAllowed
}

const searchedText = ({ clientId, softwareName, softwareVersion, user, address }: ClientIdentity): string =>
  [clientId, softwareName, softwareVersion, user, address].join(' ').toLowerCase()

function reasonFor(access: Access, { reason, resource }: ClientRefusal): string {
  if (resource === undefined || resource.type === 'cluster') return reason
  return `${reason} ${access.allows('describe', resource.type, resource.name) ? resource.name : '(name hidden)'}`
}
