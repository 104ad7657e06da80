// The users of a secured campaign, and their ACLs.

import { ADMIN as ADMIN_NAME } from '../../../cli/init/settings.ts'
import { type AclEntry, createAcls, deleteAcls } from '../../../client/admin/acls.ts'
import { setScramPassword } from '../../../client/admin/scram.ts'
import type { WireClient } from '../../../client/connection/wire-client.ts'
import { ADMIN_PASSWORD } from '../../clients/dms/session.ts'
import { HASH } from './logins.ts'

/** The operator, the checkers, and the workloads that create their own topics. */
export const ADMIN = { user: ADMIN_NAME, password: ADMIN_PASSWORD }
/** The other producers and consumers. */
export const APPLICATION = { user: 'application', password: 'application-secret' }
/** This user once had all rights, so a node that serves from a part of its metadata may let it in. */
export const REVOKED = { user: 'revoked', password: 'revoked-secret' }

/** The prefixes of the topics that the application writes and reads. A workload with a new topic adds it here. */
const TOPICS = [
  ...['events', 'trimmed', 'retried', 'table', 'jobs', 'input', 'output', 'mixed-acks'],
  ...['archive', 'expiring', 'repartition', 'changelog', 'stream', 'last', 'unclean'],
]
const READ_TOPICS = ['consumed', 'even']
const WRITTEN_TOPICS = ['plain', 'compacted', 'single', 'new', 'aged', 'recreated', 'moved']

type Grant = readonly [AclEntry['operation'], AclEntry['resourceType'], prefixes: readonly string[]]

const GRANTS: readonly Grant[] = [
  ['write', 'topic', [...TOPICS, ...WRITTEN_TOPICS]],
  ['read', 'topic', [...TOPICS, ...READ_TOPICS]],
  ['delete', 'topic', ['trimmed', 'repartition', 'stream', 'last']],
  ['read', 'group', ['chain', 'group', 'first', 'second']],
  ['write', 'transactionalId', ['chain', 'transactor', 'first', 'second']],
]

const allowed = (user: string) => ({ principal: `User:${user}`, permission: 'allow', host: '*' }) as const

/** The application's password comes last, so a node that accepts it has all the rest. */
export async function createUsers(admin: WireClient): Promise<void> {
  const revoked = { ...allowed(REVOKED.user), operation: 'all', resourceType: 'topic', resourceName: '*' } as const
  const granted = GRANTS.flatMap(([operation, resourceType, prefixes]) =>
    prefixes.map((resourceName) => ({ ...allowed(APPLICATION.user), operation, resourceType, resourceName })),
  )
  const mechanisms = [HASH.name]
  await setScramPassword(admin, REVOKED.user, REVOKED.password, { mechanisms })
  await createAcls(admin, [
    { ...revoked, patternType: 'literal' },
    ...granted.map((entry) => ({ ...entry, patternType: 'prefixed' }) as const),
  ])
  await deleteAcls(admin, [{ principal: revoked.principal }])
  await setScramPassword(admin, APPLICATION.user, APPLICATION.password, { mechanisms })
}
