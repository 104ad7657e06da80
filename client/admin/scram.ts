// Lists, sets and deletes SCRAM credentials. A password is salted here, and never sent.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { MAX_ITERATIONS, MIN_ITERATIONS, SALT_SIZE, SCRAM_HASHES, saltPassword } from '../connection/sasl/scram-keys.ts'
import { ClientError, checked, invalidArgument } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText } from '../partitions.ts'

export const SCRAM_MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export type ScramMechanism = (typeof SCRAM_MECHANISMS)[number]

export interface ScramUser {
  readonly name: string
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[]
}

export interface ScramOptions {
  /** The default is both. */
  readonly mechanisms?: readonly ScramMechanism[] | undefined
  readonly iterations?: number | undefined
}

/** Sorted by name. With `names`, those of them that exist. */
export async function listScramUsers(client: KafkaClient, names?: readonly string[]): Promise<ScramUser[]> {
  if (names?.length === 0) return []
  // An empty list asks for all users, as null does. Kafka 3.9 never responds if it has to refuse a request with null.
  const users = [...new Set(names)].map((name) => ({ name }))
  const { results } = checked(await client.send('DescribeUserScramCredentials', { users }), 'SCRAM users')
  const found = results.filter(({ errorCode }) => errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
  const described = found.map((result) => {
    const { user: name, credentialInfos } = checked(result, `user ${result.user}`)
    const credentials = SCRAM_HASHES.flatMap(({ id, name: mechanism }) =>
      credentialInfos.filter((info) => info.mechanism === id).map(({ iterations }) => ({ mechanism, iterations })),
    )
    return { name, credentials }
  })
  return described.sort((a, b) => compareText(a.name, b.name))
}

/** Creates the user, or replaces its password for the given mechanisms. */
export async function setScramPassword(
  client: KafkaClient,
  name: string,
  password: string,
  { mechanisms = SCRAM_MECHANISMS, iterations = MIN_ITERATIONS }: ScramOptions = {},
): Promise<void> {
  if (password === '') throw invalidArgument('the password must not be empty')
  if (!Number.isInteger(iterations) || iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS) {
    throw invalidArgument(`SCRAM takes ${MIN_ITERATIONS} to ${MAX_ITERATIONS} iterations`)
  }
  // Kafka refuses a request that changes one user twice, even for two mechanisms.
  for (const hash of hashesOf(mechanisms)) {
    const salting = { salt: client.host.random.fill(new Uint8Array(SALT_SIZE)), iterations }
    const saltedPassword = await saltPassword(client.host, hash, password, salting)
    const upsertions = [{ name, mechanism: hash.id, ...salting, saltedPassword }]
    const { results } = await client.send('AlterUserScramCredentials', { deletions: [], upsertions })
    checked(results[0], `user ${name}`)
  }
}

/** Resolves to the mechanisms that the user had. Rejects with RESOURCE_NOT_FOUND if it had none of them. */
export async function deleteScramUser(
  client: KafkaClient,
  name: string,
  mechanisms: readonly ScramMechanism[] = SCRAM_MECHANISMS,
): Promise<ScramMechanism[]> {
  const deleted: ScramMechanism[] = []
  for (const hash of hashesOf(mechanisms)) {
    const deletions = [{ name, mechanism: hash.id }]
    const { results } = await client.send('AlterUserScramCredentials', { deletions, upsertions: [] })
    if (results[0]?.errorCode === ErrorCode.RESOURCE_NOT_FOUND) continue
    checked(results[0], `user ${name}`)
    deleted.push(hash.name)
  }
  if (deleted.length === 0) throw new ClientError(ErrorCode.RESOURCE_NOT_FOUND, `user ${name}: does not exist`)
  return deleted
}

const hashesOf = (mechanisms: readonly ScramMechanism[]) => SCRAM_HASHES.filter(({ name }) => mechanisms.includes(name))
