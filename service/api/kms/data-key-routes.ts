// Envelope encryption for clients: data keys that a project's key wraps. Keys and cipher texts travel as hexadecimal.

import { createHash } from 'node:crypto'
import * as Type from 'typebox'
import type { ProjectCaller } from '../../caller.ts'
import { badRequest } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { failsWith, type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import type { Keys } from '../../keys/keys.ts'
import { KMS_ERROR } from './errors.ts'
import { auditOfKey, Digits, KeyId, numberWithin, pathOf } from './schemas.ts'

const MAX_DATA_KEY_SIZE = 1024
const DIGEST_SIZE = 32

const Hex = (code: number) =>
  Type.String({ pattern: '^([0-9a-fA-F]{2})+$', maxLength: 4 * MAX_DATA_KEY_SIZE, ...failsWith(code) })
const Context = Type.Union(
  [Type.String({ maxLength: 8192 }), Type.Record(Type.String(), Type.String())],
  failsWith(KMS_ERROR.encryptionContext),
)
const Wrapping = Type.Object({ key_id: KeyId, encryption_context: Type.Optional(Context) })
const NewDataKey = Type.Object({
  ...Wrapping.properties,
  datakey_length: Type.Optional(Digits(KMS_ERROR.dataKeyLength)),
})
const Wrapped = Type.Object({ key_id: Type.String(), cipher_text: Type.String() })

const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest()

/** The prefix keeps these routes from unwrapping the master key of an instance. */
function associatedData({ encryption_context: context = {} }: Type.Static<typeof Wrapping>): string {
  const pairs = typeof context === 'string' ? context : Object.entries(context).sort(([a], [b]) => (a < b ? -1 : 1))
  return `data-key/${JSON.stringify(pairs)}`
}

export function dataKeyRoutes(identity: Identity, keys: Keys): Route[] {
  const wrap = async (caller: ProjectCaller, body: Type.Static<typeof Wrapping>, dataKey: Buffer) => {
    await identity.sync()
    const text = await keys.encrypt(caller.project.id, body.key_id, dataKey, associatedData(body))
    caller.confirm()
    return { key_id: body.key_id, cipher_text: Buffer.from(text, 'base64').toString('hex') }
  }
  const generate = ({ datakey_length: length = 256 }: Type.Static<typeof NewDataKey>): Buffer => {
    const bits = numberWithin(length, 'datakey_length', 8, 8 * MAX_DATA_KEY_SIZE, KMS_ERROR.dataKeyLength)
    if (bits % 8 !== 0) throw badRequest(KMS_ERROR.dataKeyLength, 'datakey_length must be a multiple of 8.')
    return Buffer.from(identity.services.host.random.fill(new Uint8Array(bits / 8)))
  }
  return [
    route({
      method: 'POST',
      paths: pathOf('create-datakey'),
      summary: 'Generates a data key, and returns it in the clear and wrapped',
      access: 'user',
      body: NewDataKey,
      responses: { 200: Type.Object({ ...Wrapped.properties, plain_text: Type.String() }) },
      audit: auditOfKey('createDataKey'),
      handle: async ({ caller, body }) => {
        const dataKey = generate(body)
        const wrapped = await wrap(caller, body, dataKey)
        return jsonResponse(200, { ...wrapped, plain_text: dataKey.toString('hex') })
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('create-datakey-without-plaintext'),
      summary: 'Generates a data key, and returns it wrapped',
      access: 'user',
      body: NewDataKey,
      responses: { 200: Wrapped },
      audit: auditOfKey('createDataKeyWithoutPlaintext'),
      handle: async ({ caller, body }) => jsonResponse(200, await wrap(caller, body, generate(body))),
    }),
    route({
      method: 'POST',
      paths: pathOf('encrypt-datakey'),
      summary: 'Wraps a data key; plain_text is the key followed by its SHA-256',
      access: 'user',
      body: Type.Object({ ...Wrapping.properties, plain_text: Hex(KMS_ERROR.plainText) }),
      responses: { 200: Wrapped },
      audit: auditOfKey('encryptDataKey'),
      handle: async ({ caller, body }) => {
        const bytes = Buffer.from(body.plain_text, 'hex')
        const size = bytes.length - DIGEST_SIZE
        numberWithin(size, 'The size of the data key', 1, MAX_DATA_KEY_SIZE, KMS_ERROR.plainText)
        const dataKey = bytes.subarray(0, size)
        if (!sha256(dataKey).equals(bytes.subarray(size))) {
          throw badRequest(KMS_ERROR.plainTextDigest, 'plain_text must end with the SHA-256 of the data key.')
        }
        return jsonResponse(200, { ...(await wrap(caller, body, dataKey)), datakey_length: String(size) })
      },
    }),
    route({
      method: 'POST',
      paths: pathOf('decrypt-datakey'),
      summary: 'Unwraps a data key',
      access: 'user',
      body: Type.Object({ ...Wrapping.properties, cipher_text: Hex(KMS_ERROR.cipherText) }),
      responses: { 200: Type.Object({ data_key: Type.String(), datakey_dgst: Type.String() }) },
      audit: auditOfKey('decryptDataKey'),
      handle: async ({ caller, body }) => {
        await identity.sync()
        const text = Buffer.from(body.cipher_text, 'hex').toString('base64')
        const dataKey = await keys.decrypt(caller.project.id, body.key_id, text, associatedData(body))
        caller.confirm()
        return jsonResponse(200, {
          data_key: dataKey.toString('hex'),
          datakey_length: String(dataKey.length),
          datakey_dgst: sha256(dataKey).toString('hex'),
        })
      },
    }),
  ]
}
