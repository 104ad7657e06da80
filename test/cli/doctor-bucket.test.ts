// `milena doctor --bucket` on a directory, and on the responses that S3 documents, without a network.
// test/clients/tiering/run.ts runs it against a real server.

import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { BrokerConfig } from '../../broker/config/broker-config.ts'
import { examineBucket } from '../../cli/doctor/bucket.ts'
import { DirectoryStore } from '../../host/real/directory-store.ts'
import { realHost } from '../../host/real/host.ts'

const host = { ...realHost(), environment: {} }
const S3 = { 'milena.remote.url': 'https://store.invalid/bucket/prefix' }
const KEYS = { 'milena.remote.access.key': 'access', 'milena.remote.secret.key': 'secret' }
const directory = mkdtempSync(join(tmpdir(), 'milena-doctor-'))
t.teardown(() => rmSync(directory, { recursive: true }))

async function examine(properties: Record<string, string>, parts = {}) {
  const findings = await Array.fromAsync(examineBucket({ ...host, ...parts }, new BrokerConfig(properties), 60_000))
  return { findings, causes: findings.map((one) => (one.status === 'ok' ? 'ok' : one.cause)) }
}

const refusal = (status: number, code: string) => ({ status, body: Buffer.from(`<Error><Code>${code}</Code></Error>`) })
const responding = (respond: (request) => unknown) => ({ http: { send: async (request) => respond(request) } })

t.test('a directory that works keeps no object, and a missing one is named', async (t) => {
  t.strictSame((await examine({ 'milena.remote.url': `file://${directory}` })).causes, ['ok', 'ok', 'ok', 'ok'])
  t.strictSame(readdirSync(directory, { recursive: true }), ['.unfinished'])
  t.strictSame((await examine({ 'milena.remote.url': `file://${directory}/absent` })).causes, ['missing-bucket'])
})

t.test("each of the store's refusals has its cause", async (t) => {
  for (const [status, code, cause] of [
    [403, 'InvalidAccessKeyId', 'bucket-keys'],
    [403, 'SignatureDoesNotMatch', 'bucket-keys'],
    [400, 'ExpiredToken', 'bucket-keys'],
    [400, 'AuthorizationHeaderMalformed', 'bucket-region'],
    [301, 'PermanentRedirect', 'bucket-region'],
    [404, 'NoSuchBucket', 'missing-bucket'],
    [403, 'AccessDenied', 'bucket-rights'],
    [403, 'RequestTimeTooSkewed', 'clock-skew'],
    [405, 'MethodNotAllowed', 'unexplained'],
  ] as const) {
    const store = responding(() => refusal(status, code))
    t.strictSame((await examine({ ...S3, ...KEYS }, store)).causes, [cause], code)
  }
})

t.test('missing keys and a missing CA file are found before any request', async (t) => {
  const store = responding(() => t.fail('a request was sent'))
  t.strictSame((await examine(S3, store)).causes, ['bucket-keys'])
  const properties = { ...S3, ...KEYS, 'milena.remote.ca.file': join(directory, 'absent') }
  t.strictSame((await examine(properties, store)).causes, ['certificate-untrusted'])
})

t.test('a key that may only write learns each right that it lacks, and what is left behind', async (t) => {
  const store = responding(({ method }) =>
    method === 'PUT' ? { status: 200, body: Buffer.alloc(0) } : refusal(403, 'AccessDenied'),
  )
  const { findings, causes } = await examine({ ...S3, ...KEYS }, store)
  t.strictSame(causes, ['ok', 'bucket-rights', 'bucket-rights', 'bucket-rights'])
  t.match(findings.slice(1), [
    { remedy: /s3:GetObject/ },
    { remedy: /s3:ListBucket/ },
    { remedy: /s3:DeleteObject.* Delete doctor-\w{16} yourself/ },
  ])
})

t.test('a store that ignores a range or a deletion is inconsistent', async (t) => {
  const files = new DirectoryStore(directory)
  const bucket = {
    put: (key, parts) => files.put(key, parts),
    get: (key, _position, size) => files.get(key, 0, size),
    list: (prefix, after) => files.list(prefix, after),
    delete: async () => {},
  }
  t.strictSame((await examine(S3, { bucket })).causes, ['ok', 'bucket-inconsistent', 'ok', 'bucket-inconsistent'])
})

t.test('a refused upload names server-side encryption as a possible cause', async (t) => {
  for (const [response, remedy] of [
    [refusal(403, 'AccessDenied'), /s3:PutObject.* set milena\.remote\.sse/],
    [refusal(400, 'KMS.NotFoundException'), /kms:GenerateDataKey/],
  ] as const) {
    const store = responding(() => response)
    t.match((await examine({ ...S3, ...KEYS }, store)).findings, [{ remedy }])
  }
})
