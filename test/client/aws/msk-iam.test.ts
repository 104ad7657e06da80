// MSK's IAM login, against a mock on 127.0.0.1. The expected signatures were made by botocore, called as AWS's signer
// for Python calls it.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { storedLoginOfText } from '../../../broker/security/client-login/stored.ts'
import { kafkaTarget } from '../../../cli/connection/kafka-target.ts'
import { storedLoginOf } from '../../../cli/connection/stored-login.ts'
import { listTopics } from '../../../client/admin/topics.ts'
import { type ConnectOptions, connectWith, saslClientOf } from '../../../client/connection/stored-login.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import type { Host } from '../../../host/host.ts'
import type { OutgoingRequest } from '../../../host/http.ts'
import { realHost } from '../../../host/real/host.ts'
import { type Api, apis } from '../../../protocol/apis.ts'
import { Writer } from '../../../protocol/writer.ts'

const SIGNED_URL = [
  'https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect',
  'X-Amz-Algorithm=AWS4-HMAC-SHA256',
  'X-Amz-Credential=DUMMY%2F20260501%2Feu-west-1%2Fkafka-cluster%2Faws4_request',
  'X-Amz-Date=20260501T120000Z',
  'X-Amz-Expires=900',
  'X-Amz-SignedHeaders=host',
  'X-Amz-Security-Token=a%2Fb%2Bc%3D',
  'X-Amz-Signature=d611cae6f617b5e66267c04e92eb9d2ba14a55911a0d7af05e26a67cc158e58c',
  'User-Agent=milena',
].join('&')
const STS_SIGNATURE = 'c3d01d016272cd6b7866ce1a42bcff92d1757255767f54f6a9d470f8ae671ebc'
const KEYS = 'awsAccessKeyId=DUMMY awsSecretAccessKey="dummy-secret" awsSessionToken="a/b+c="'
const VARIABLES = { AWS_ACCESS_KEY_ID: 'DUMMY', AWS_SECRET_ACCESS_KEY: 'dummy-secret', AWS_SESSION_TOKEN: 'a/b+c=' }
const ASSUMED = `<AssumeRoleResponse><AssumeRoleResult><Credentials>
  <AccessKeyId>DUMMY</AccessKeyId><SecretAccessKey>dummy-secret</SecretAccessKey><SessionToken>a/b+c=</SessionToken>
  </Credentials></AssumeRoleResult></AssumeRoleResponse>`
const SESSION_MS = 900_000

const urlOf = (message: unknown) => String(Buffer.from(/auth=Bearer ([\w-]+)\cA/.exec(`${message}`)![1]!, 'base64url'))
const urls: string[] = []
const served: Api[] = [apis.ApiVersions, apis.SaslHandshake, apis.SaslAuthenticate, apis.Metadata]
/** The fields of all four responses. */
const RESPONSE = {
  errorCode: 0,
  errorMessage: null,
  apiKeys: served.map(({ key }) => ({ apiKey: key, minVersion: 0, maxVersion: 8 })),
  mechanisms: ['OAUTHBEARER', 'AWS_MSK_IAM'],
  authBytes: Buffer.alloc(0),
  sessionLifetimeMs: BigInt(SESSION_MS),
  brokers: [],
  topics: [],
}
// The client writes one small request at a time.
const mock = createServer((socket) =>
  socket.on('data', (frame: Buffer) => {
    const api = served.find(({ key }) => key === frame.readInt16BE(4))!
    if (api.name === 'SaslHandshake' && !frame.includes('OAUTHBEARER')) socket.destroy()
    if (api.name === 'SaslAuthenticate') urls.push(urlOf(frame))
    const writer = new Writer()
    writer.int32(0)
    writer.int32(frame.readInt32BE(8))
    api.response.encodeTo(writer, RESPONSE as never, frame.readInt16BE(6))
    writer.frame()
    socket.write(writer.toBytes())
  }),
)
await once(mock.listen(0, '127.0.0.1'), 'listening')
const bootstrap = `127.0.0.1:${(mock.address() as AddressInfo).port}`
const directory = mkdtempSync(join(tmpdir(), 'milena-msk-'))
t.teardown(() => {
  mock.close()
  rmSync(directory, { recursive: true })
})

const real = realHost({ logLevel: 'error' })
const stsRequests: OutgoingRequest[] = []
/** No HTTP request leaves this host. */
const hostWith = (variables: Record<string, string> = {}, time = { ms: 0 }): Host => ({
  ...real,
  clock: { now: () => Date.UTC(2026, 4, 1, 12) + time.ms, monotonic: () => time.ms },
  environment: { AWS_EC2_METADATA_DISABLED: 'true', AWS_REGION: 'eu-west-1', ...variables },
  http: {
    ...real.http,
    async send(request) {
      stsRequests.push(request)
      return { status: 200, body: Buffer.from(ASSUMED) }
    },
  },
})

const iam = (options = '') => `security.protocol=SASL_PLAINTEXT
sasl.mechanism=AWS_MSK_IAM
sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required ${options};
sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler`
const OAUTH = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler`

const connect = async (host: Host, text: string, options?: ConnectOptions) =>
  connectWith(host, [bootstrap], (await storedLoginOfText(host, text)).login, options)

async function loginsOf(client: WireClient): Promise<string[]> {
  await listTopics(client).finally(() => client.close())
  return urls.splice(0)
}

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

t.test("the token is that of AWS's signer, and each login gets a new one", async (t) => {
  const time = { ms: 0 }
  const client = await connect(hostWith({}, time), iam(KEYS))
  await listTopics(client)
  time.ms += SESSION_MS
  const [first, second] = await loginsOf(client)
  t.equal(first, SIGNED_URL)
  t.match(second, /X-Amz-Date=20260501T121500Z/)
})

t.test("the node's own credentials are used only where that is allowed", async (t) => {
  const own = { awsCredentialSources: ['environment'] }
  for (const options of ['', 'awsProfileName=p', 'awsRoleArn="arn:aws:iam::1:role/r"']) {
    await t.rejects(connect(hostWith(VARIABLES), iam(options)), /may not use the node's own/)
  }
  await t.rejects(connect(hostWith(VARIABLES), iam('awsProfileName=p'), own), /may not use the node's own/)
  await t.rejects(connect(hostWith(VARIABLES), iam('awsAccessKeyId=DUMMY'), own), /belong together/)
  t.strictSame(await loginsOf(await connect(hostWith(VARIABLES), OAUTH, own)), [SIGNED_URL])
  await t.rejects(loginsOf(await connect(hostWith(), OAUTH, own)), { kind: 'authentication', message: /for MSK/ })
})

t.test('a role is assumed first', async (t) => {
  const role = 'awsRoleArn="arn:aws:iam::1:role/r" awsRoleExternalId=ex'
  const text = iam(`${role} awsRoleAccessKeyId=FIRST awsRoleSecretAccessKey="first-secret"`)
  t.strictSame(await loginsOf(await connect(hostWith(), text)), [SIGNED_URL])
  t.strictSame(
    stsRequests.map(({ headers }) => headers['authorization']?.slice(-64)),
    [STS_SIGNATURE],
  )
})

t.test("the region in a broker's name goes before any other", async (t) => {
  const host = hostWith({ ...VARIABLES, AWS_REGION: 'us-east-1' })
  for (const name of ['b-1.a.c2.kafka.eu-west-1.amazonaws.com', 'boot-a.c1.kafka-serverless.eu-west-1.amazonaws.com']) {
    const sasl = await saslClientOf(host, [{ host: name, port: 9098 }], { mechanism: 'AWS_MSK_IAM' }, ['environment'])
    t.equal(urlOf((await sasl.begin().next()).value), SIGNED_URL)
  }
  await t.rejects(connect(hostWith({ AWS_REGION: '' }), iam(KEYS)), /no AWS region/)
})

t.test("a command logs in with its machine's keys, and does not store them", async (t) => {
  const profile = write('credentials', `[p]\n${Object.entries(VARIABLES).join('\n').replaceAll(',', '=')}`)
  const other = { ...VARIABLES, AWS_ACCESS_KEY_ID: 'OTHER', AWS_SHARED_CREDENTIALS_FILE: profile }
  const surroundings = { environment: hostWith(VARIABLES).environment!, warn: (text: string) => void t.fail(text) }
  for (const text of [iam(), OAUTH, iam('awsProfileName=p')]) {
    const host = hostWith(text.includes('awsProfileName') ? other : VARIABLES)
    const target = await kafkaTarget(host, { bootstrap, 'command-config': write('client', text) }, surroundings)
    t.strictSame(await loginsOf(new WireClient(host, target)), [SIGNED_URL])
  }
  t.strictSame(await storedLoginOf(hostWith(VARIABLES), write('client', OAUTH), surroundings), {
    sasl: { mechanism: 'AWS_MSK_IAM', region: 'eu-west-1' },
  })
})
