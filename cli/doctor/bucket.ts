// `milena doctor --bucket`: tries each request that tiered storage makes, on a scratch object. The object lies outside
// v1/, where a cluster never looks, so the test is safe beside a running one.

import type { BrokerConfig } from '../../broker/config/broker-config.ts'
import { openStore } from '../../broker/tiering/open-store.ts'
import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { type ObjectStore, StoreError } from '../../host/object-store.ts'
import type { Diagnosis, Finding } from './finding.ts'

const OBJECT_SIZE = 1024
const RANGE = { position: 100, size: 200 }

/** The permission for each request in a policy of S3. */
const ACTIONS = {
  put: 's3:PutObject',
  'ranged get': 's3:GetObject',
  list: 's3:ListBucket',
  delete: 's3:DeleteObject',
} as const
type Step = keyof typeof ACTIONS

/** S3 refuses a PUT that lacks a required header as it refuses a key without the permission. */
const ENCRYPTION = ' If a policy requires server-side encryption, set milena.remote.sse or milena.remote.sse.kms.key.'
const PROXY = 'Behind a proxy, set HTTPS_PROXY and NODE_USE_ENV_PROXY=1.'

/** By the text of a StoreError, which quotes the store or the system. The first match counts. */
const remediesFor = (step: Step): readonly (readonly [RegExp, Diagnosis['cause'], string])[] => [
  [
    /^no credentials/,
    'bucket-keys',
    "Give the node keys, and run the doctor with the node's user and environment variables.",
  ],
  [
    /^the directory .* does not exist/,
    'missing-bucket',
    'Create or mount the directory, or correct milena.remote.url.',
  ],
  [
    /permission denied|operation not permitted|read-only file system/,
    'bucket-rights',
    "Let the node's user read and write the directory.",
  ],
  [/no space left|quota ?exceeded/i, 'disk-space', 'Free some space in the store, or raise its quota.'],
  [/\bRequestTimeTooSkewed\b/, 'clock-skew', "Set this machine's clock by NTP. A store allows about 15 minutes."],
  [
    /\b(AuthorizationHeaderMalformed|IllegalLocationConstraintException|InvalidRegion)\b|responds with 30[17]\b/,
    'bucket-region',
    "Use the host of the bucket's region in milena.remote.url, or name that region in milena.remote.region.",
  ],
  [
    /\b(InvalidAccessKeyId|ExpiredToken|InvalidToken)\b/,
    'bucket-keys',
    'The store does not accept the access key. Correct milena.remote.access.key, or renew the keys at their source.',
  ],
  [
    /\bSignatureDoesNotMatch\b/,
    'bucket-keys',
    'Correct milena.remote.secret.key. If it is right, check milena.remote.region, and that no proxy changes requests.',
  ],
  [/\bNoSuchBucket\b/, 'missing-bucket', 'Create the bucket, or correct its name in milena.remote.url.'],
  [
    /\bkms[:.]|server.side.encryption/i,
    'bucket-rights',
    'Check milena.remote.sse and milena.remote.sse.kms.key. A KMS key must allow kms:GenerateDataKey and kms:Decrypt.',
  ],
  [
    /^listing .*\bNoSuchKey\b/,
    'missing-bucket',
    'Write milena.remote.url as https://HOST/BUCKET/PREFIX, without the bucket in the host name.',
  ],
  [
    /responds with 40[13]\b/,
    'bucket-rights',
    `Allow the key ${ACTIONS[step]} for the prefix, in its own policy and in the bucket's.` +
      (step === 'put' ? ENCRYPTION : ''),
  ],
  [
    /does not match certificate/,
    'certificate-name',
    'Use a host name that the certificate has. If the bucket is put before it, set milena.remote.addressing=path.',
  ],
  [
    /certificate (has expired|is not yet valid)/,
    'certificate-expired',
    "Renew the store's certificate, or set this machine's clock.",
  ],
  [
    /self.signed certificate|unable to (verify|get).* certificate|certificate signature/,
    'certificate-untrusted',
    "Name the certificate of the store's CA in milena.remote.ca.file.",
  ],
  [/wrong version number/, 'tls-not-used', 'The port does not use TLS. Correct milena.remote.url.'],
  [
    /\b(ENOTFOUND|EAI_AGAIN)\b/,
    'unknown-host',
    'Correct the host in milena.remote.url. If the bucket is put before it, set milena.remote.addressing=path.',
  ],
  [/\bECONNREFUSED\b/, 'nothing-listening', 'Start the store, or correct the port in milena.remote.url.'],
  [/\b(EHOSTUNREACH|ENETUNREACH)\b/, 'no-route', `Check this machine's route to the store. ${PROXY}`],
  [
    /was abandoned|no response|\bETIMEDOUT\b/,
    'no-response',
    `Check the firewall between this machine and the store, or try a longer --timeout. ${PROXY}`,
  ],
]
const OTHERWISE = "Check that milena.remote.url leads to an S3-compatible service, and read that service's log."

function diagnose(step: Step, error: unknown): Diagnosis {
  if (error instanceof DiskError) {
    const remedy = 'Name a readable PEM file in milena.remote.ca.file.'
    return { cause: 'certificate-untrusted', message: error.message, remedy }
  }
  if (!(error instanceof StoreError)) throw error
  const { message } = error
  const found = remediesFor(step).find(([pattern]) => pattern.test(message))
  return { cause: found?.[1] ?? 'unexplained', message: message.trim(), remedy: found?.[2] ?? OTHERWISE }
}

/** `config` has a milena.remote.url. */
export async function* examineBucket(host: Host, config: BrokerConfig, timeoutMs: number): AsyncGenerator<Finding> {
  const randomBytes = (size: number) => Buffer.from(host.random.fill(new Uint8Array(size)))
  const key = `doctor-${randomBytes(8).toString('hex')}`
  const bytes = randomBytes(OBJECT_SIZE)
  const isListed = async (store: ObjectStore) => (await store.list(key, '')).objects.some((one) => one.key === key)

  /** `run` resolves to false if the store responds, but with `wrong`. */
  async function attempt(step: Step, message: string, wrong: string, run: (store: ObjectStore) => Promise<boolean>) {
    const subject = `bucket, ${step}`
    try {
      if (await run(openStore(host, config, AbortSignal.timeout(timeoutMs)))) {
        return { subject, status: 'ok', message } satisfies Finding
      }
      const remedy = 'Use a store that reads and lists what was written at once, and put no cache before it.'
      return { subject, status: 'problem', cause: 'bucket-inconsistent', message: wrong, remedy } satisfies Finding
    } catch (error) {
      return { subject, status: 'problem', ...diagnose(step, error) } satisfies Finding
    }
  }

  const put = await attempt('put', `wrote ${key} to ${config.get('milena.remote.url')}`, '', (store) =>
    store.put(key, [bytes]).then(() => true),
  )
  yield put
  if (put.status !== 'ok') return
  const { position, size } = RANGE
  yield await attempt('ranged get', 'the bytes are those written', 'other bytes came back', async (store) =>
    bytes.subarray(position, position + size).equals(await store.get(key, position, size)),
  )
  const list = await attempt('list', 'the object is listed at once', 'the new object is not listed', isListed)
  yield list
  const removal = await attempt('delete', 'the object is gone', 'the deleted object is still listed', async (store) => {
    await store.delete(key)
    return list.status !== 'ok' || !(await isListed(store))
  })
  yield removal.status === 'ok' ? removal : { ...removal, remedy: `${removal.remedy} Delete ${key} yourself.` }
}
