// Plans the users of a resource file: their SCRAM credentials, and for the REST API their roles and access keys.
// No API reveals a stored secret, so a secret is set when its user or key is created, and is not compared later.

import { userNameMistake } from '../../../client/admin/acl-mistakes.ts'
import { listScramUsers, SCRAM_MECHANISMS, setScramPassword } from '../../../client/admin/scram.ts'
import { MIN_ITERATIONS } from '../../../client/connection/sasl/scram-keys.ts'
import type { Role } from '../../caller.ts'
import { DOMAIN } from '../../identity/user-store.ts'
import { KEYS, type KeyView } from '../keystone/access-keys.ts'
import type { NamedView } from '../keystone/common.ts'
import type { UserView } from '../keystone/users.ts'
import { isRestUser } from './file.ts'
import type { Path } from './mistakes.ts'
import { initially, type Plan, type RestApi, statusOf, type Target } from './plan.ts'
import type { DeclaredUser } from './schema.ts'

const NEW_PASSWORD = initially({ password: '(hidden)' })

/** A user of the REST API. `id` is null until the user has been created. */
interface Account {
  readonly rest: RestApi
  readonly path: Path
  readonly name: string
  id: string | null
}

export async function planScramUsers(
  plan: Plan,
  target: Target,
  users: readonly DeclaredUser[],
  setsPasswords: boolean,
): Promise<void> {
  const names = users.filter((user) => user.kafka_password !== undefined).map(({ name }) => name)
  if (names.length === 0) return
  const client = await target.kafka()
  const existing = new Map((await listScramUsers(client, names)).map(({ name, credentials }) => [name, credentials]))
  for (const [index, { name, kafka_password: password }] of users.entries()) {
    if (password === undefined) continue
    const path = ['users', index]
    const mistake = userNameMistake(name)
    if (mistake !== null) plan.mistakes.add(path, `the name '${name}' ${mistake}`)
    const credentials = existing.get(name) ?? []
    const mechanisms = SCRAM_MECHANISMS.filter(
      (one) => setsPasswords || !credentials.some(({ mechanism }) => mechanism === one),
    )
    if (mechanisms.length === 0) continue
    const iterations = Math.max(MIN_ITERATIONS, ...credentials.map((one) => one.iterations))
    const action = credentials.length === 0 ? 'create' : 'update'
    const make = () => setScramPassword(client, name, password, { mechanisms, iterations })
    plan.changes.push({ path, action, type: 'scram-user', name, differences: NEW_PASSWORD, make })
  }
}

export async function planRestUsers(
  plan: Plan,
  target: Target,
  users: readonly DeclaredUser[],
  setsPasswords: boolean,
): Promise<void> {
  if (!users.some(isRestUser)) return
  const rest = await target.rest()
  const listed = await rest.call<{ users: UserView[] }>('GET', '/v3/users')
  const existing = new Map(listed.users.map((user) => [user.name, user]))
  for (const [index, user] of users.entries()) {
    if (!isRestUser(user)) continue
    const { name, password, role, access_keys: keys = [] } = user
    const path = ['users', index]
    const found = existing.get(name)
    const account = { rest, path, name, id: found?.id ?? null }
    if (found?.identity_provider !== undefined) plan.mistakes.add(path, `${name} is a user of the identity provider`)
    if (name === 'ANONYMOUS') plan.mistakes.add(path, 'ANONYMOUS is the name of Kafka clients that have not logged in')
    if (found === undefined) planCreation(plan, account, password)
    else if (setsPasswords && password !== undefined) {
      const make = () => rest.call('PATCH', `/v3/users/${found.id}`, { user: { password } })
      plan.changes.push({ path, action: 'update', type: 'user', name, differences: NEW_PASSWORD, make })
    }
    // An entry that declares both accounts says that they are one user.
    const isLinked = user.kafka_link ?? (user.kafka_password === undefined ? undefined : true)
    if (isLinked !== undefined && isLinked !== (found?.kafka_link ?? false)) planLink(plan, account, isLinked)
    if (role !== undefined) await planRole(plan, account, role)
    for (const [at, key] of keys.entries()) await planKey(plan, account, [...path, 'access_keys', at], key)
  }
}

function planCreation(plan: Plan, account: Account, password: string | undefined): void {
  const { rest, path, name } = account
  const make = async () => {
    const user = { name, password, default_project_id: rest.projectId }
    account.id = (await rest.call<{ user: NamedView }>('POST', '/v3/users', { user })).user.id
  }
  const differences = password === undefined ? [] : NEW_PASSWORD
  plan.changes.push({ path, action: 'create', type: 'user', name, differences, make })
}

function planLink(plan: Plan, account: Account, isLinked: boolean): void {
  const { rest, path, name } = account
  const make = () => rest.call(isLinked ? 'PUT' : 'DELETE', `/v3/users/${account.id}/kafka-link`)
  const differences = [{ field: 'kafka_link', from: String(!isLinked), to: String(isLinked) }]
  plan.changes.push({ path, action: 'update', type: 'user', name, differences, make })
}

async function planRole(plan: Plan, account: Account, role: Role): Promise<void> {
  const { rest, path, name } = account
  const scope = role === 'admin' ? `domains/${DOMAIN.id}` : `projects/${rest.projectId}`
  const rolesPath = () => `/v3/${scope}/users/${account.id}/roles`
  const held = account.id === null ? [] : (await rest.call<{ roles: NamedView[] }>('GET', rolesPath())).roles
  for (const { id } of held) if (id !== role) plan.notes.push(`the user ${name} keeps the role ${id}`)
  if (held.some(({ id }) => id === role)) return
  const make = () => rest.call('PUT', `${rolesPath()}/${role}`)
  plan.changes.push({ path, action: 'create', type: 'role', name: `${role} of ${name}`, differences: [], make })
}

async function planKey(plan: Plan, account: Account, path: Path, key: { access: string; secret: string }) {
  const { rest, name: user } = account
  const { access: name } = key
  const found = await rest.call<{ credential: KeyView }>('GET', `${KEYS}/${name}`).catch((error: unknown) => {
    if (statusOf(error) === 404) return null
    throw error
  })
  if (found !== null) {
    if (found.credential.user_id !== account.id) plan.mistakes.add(path, `the access key ${name} is another user's`)
    else if (found.credential.status !== 'active') plan.notes.push(`the access key ${name} stays disabled`)
    return
  }
  const make = async () => {
    const credential = { ...key, user_id: account.id, description: 'Declared in a file' }
    await rest.call('POST', KEYS, { credential })
  }
  plan.changes.push({ path, action: 'create', type: 'access-key', name, differences: initially({ user }), make })
}
