// The principal of a REST user. It is `RestUser:NAME`, unless an administrator has linked the user to the Kafka login
// of the same name. Both are then `User:NAME`, so the user has the login's ACLs, and the login has the user's queues.

import { runsWithout, type ServicePort } from '../../broker/api/service-port.ts'
import { REST_USER_PREFIX, USER_PREFIX } from '../../protocol/acl.ts'
import type { User } from './user-store.ts'

export type PrincipalServices = Pick<ServicePort, 'authorizer' | 'metadata'>
type Linkable = Pick<User, 'name' | 'isLinked'>

export const isSuperUser = ({ authorizer }: PrincipalServices, principal: string): boolean =>
  authorizer.isEnabled && !authorizer.restricts(principal)

/** The built-in `admin` comes from the node's properties, so `User:admin` in their `super.users` links it. */
export const hasLink = (services: PrincipalServices, { name, isLinked }: Linkable): boolean =>
  isLinked ?? (name === 'admin' && isSuperUser(services, USER_PREFIX + name))

/** Nodes of release 0.8 take every user to be linked, and all nodes must derive the same ACLs. */
export const linksEverybody = ({ metadata }: PrincipalServices): boolean =>
  runsWithout(metadata.image.brokers, 'userLinks')

export const principalOf = (services: PrincipalServices, user: Linkable): string =>
  (hasLink(services, user) || linksEverybody(services) ? USER_PREFIX : REST_USER_PREFIX) + user.name
