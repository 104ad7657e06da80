// SCRAM credentials of users (KIP-554). The metadata log stores derived keys, never the password. Source:
// ScramControlManager.

import {
  keysOf,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  SALT_SIZE,
  SCRAM_HASHES,
  saltPasswordSync,
} from '../../../client/connection/sasl/scram-keys.ts'
import type { Random } from '../../../host/host.ts'
import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { parseBootstrapUsers, SCRAM_BOOTSTRAP_USERS } from '../../config/scram-bootstrap.ts'
import { checkCount } from '../../metadata/controller-channel.ts'
import { SCRAM_METADATA_VERSION } from '../../metadata/features.ts'
import { scramKey, tokensOf } from '../../metadata/keyed-records.ts'
import { type MetadataRecord, newRecord } from '../../metadata/records.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from '../decision.ts'
import { metadataAllowance } from '../metadata-limit.ts'

type Request = RequestOf<'AlterUserScramCredentials'>
type Response = ResponseInputOf<'AlterUserScramCredentials'>
type Upsertion = Request['upsertions'][number]

const hashOf = (mechanism: number) => SCRAM_HASHES.find(({ id }) => id === mechanism)

const UNSUPPORTED = apiError(ErrorCode.UNSUPPORTED_VERSION, 'The current metadata version does not support SCRAM')
const TWICE = apiError(ErrorCode.DUPLICATE_RESOURCE, 'A user credential cannot be altered twice in the same request')

export function alterScramCredentials(state: ControllerState, request: Request): Decision<Response> {
  const { deletions, upsertions } = request
  checkCount(deletions.length + upsertions.length)
  if (state.image.metadataVersion < SCRAM_METADATA_VERSION) {
    const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
    return {
      records: [],
      response: { throttleTimeMs: 0, results: Array.from(users, (user) => ({ user, ...UNSUPPORTED })) },
    }
  }
  const make = recordMaker(state.image)
  const records = new Map<string, MetadataRecord>()
  const results = new Map<string, ApiError>()
  // A user's first error is the one reported. A valid change is dropped if the request names the user again.
  const decide = (name: string, faultOf: () => ApiError | null, record: () => MetadataRecord) => {
    const earlier = results.get(name)
    if (earlier !== undefined && earlier !== NO_ERROR) return
    const error = earlier === undefined ? faultOf() : TWICE
    results.set(name, error ?? NO_ERROR)
    if (error === null) records.set(name, record())
    else records.delete(name)
  }
  for (const { name, mechanism } of deletions) {
    const record = () => make('RemoveUserScramCredentialRecord', { name, mechanism })
    decide(name, () => deletionError(state, name, mechanism), record)
  }
  const take = metadataAllowance(state)
  for (const upsertion of upsertions) {
    const { name, mechanism, salt, iterations, saltedPassword } = upsertion
    const keys = () => keysOf(hashOf(mechanism)!, saltedPassword)
    const record = () => make('UserScramCredentialRecord', { name, mechanism, salt, iterations, ...keys() })
    const replaced = state.image.keyedRecords.get(scramKey(mechanism, name))?.value
    decide(name, () => upsertionError(upsertion) ?? take(upsertion, replaced), record)
  }
  const response = { throttleTimeMs: 0, results: Array.from(results, ([user, one]) => ({ user, ...one })) }
  // The tokens go first, so that an append that ends halfway leaves the user to be deleted again.
  const revocations = tokensOfDeletedUsers(state, [...records.values()]).map(({ tokenId }) =>
    make('RemoveDelegationTokenRecord', { tokenId }),
  )
  return {
    records: [...revocations, ...records.values()],
    response,
    ...(revocations.length > 0 && { divisible: true }),
  }
}

/** A delegation token logs in as its owner, so it must go with the owner's last credential. Kafka keeps it. */
function tokensOfDeletedUsers({ image }: ControllerState, records: readonly MetadataRecord[]) {
  const owners = new Set<string>()
  for (const record of records) {
    if (record.type !== 'RemoveUserScramCredentialRecord') continue
    const { name, mechanism } = record.value
    const hasOther = SCRAM_HASHES.some(({ id }) => id !== mechanism && image.keyedRecords.has(scramKey(id, name)))
    if (!hasOther) owners.add(`User:${name}`)
  }
  return owners.size === 0 ? [] : tokensOf(image).filter(({ owner }) => owners.has(owner))
}

function nameError(name: string, mechanism: number): ApiError | null {
  if (name === '') return apiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, 'Username must not be empty')
  if (hashOf(mechanism) === undefined) {
    return apiError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, 'Unknown SCRAM mechanism')
  }
  return null
}

function deletionError({ image }: ControllerState, name: string, mechanism: number): ApiError | null {
  const error = nameError(name, mechanism)
  if (error !== null || image.keyedRecords.has(scramKey(mechanism, name))) return error
  return apiError(ErrorCode.RESOURCE_NOT_FOUND, 'Attempt to delete a user credential that does not exist')
}

function upsertionError({ name, mechanism, iterations }: Upsertion): ApiError | null {
  const error = nameError(name, mechanism)
  if (error !== null) return error
  if (iterations < MIN_ITERATIONS) return apiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, 'Too few iterations')
  if (iterations > MAX_ITERATIONS) return apiError(ErrorCode.UNACCEPTABLE_CREDENTIAL, 'Too many iterations')
  return null
}

/** The users of milena.scram.bootstrap.users, for the first records of a cluster. */
export function bootstrapUserRecords(config: BrokerConfig, random: Random): MetadataRecord[] {
  const users = parseBootstrapUsers(config.get(SCRAM_BOOTSTRAP_USERS) ?? '')
  if (typeof users === 'string') throw new Error(`assertion: ${SCRAM_BOOTSTRAP_USERS} has passed the checks: ${users}`)
  return users.map(({ mechanism, name, secret, iterations = MIN_ITERATIONS, salt: givenSalt }) => {
    const hash = SCRAM_HASHES.find((one) => one.name === mechanism)!
    const salting = { salt: givenSalt ?? random.fill(new Uint8Array(SALT_SIZE)), iterations }
    const keys = keysOf(hash, typeof secret === 'string' ? saltPasswordSync(hash, secret, salting) : secret)
    const credential = { name, mechanism: hash.id, ...salting, ...keys }
    return newRecord('UserScramCredentialRecord', SCRAM_METADATA_VERSION, credential)
  })
}
