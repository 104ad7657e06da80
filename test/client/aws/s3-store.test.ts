// The S3 client's addresses, retries and credentials, against scripted responses. No request leaves the process.
// test/clients/tiering/ runs it against a real server.

import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { brokerConfigRow } from '../../../broker/config/broker-configs.ts'
import { configFault } from '../../../broker/config/config-row.ts'
import { openStore } from '../../../broker/tiering/open-store.ts'
import { CredentialChain } from '../../../client/aws/credentials.ts'
import { NetworkError } from '../../../host/network.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { writeFile } from '../../harness/nodes.ts'
import { seed } from '../../host/implementations.ts'

const KEYS = { 'milena.remote.access.key': 'ID', 'milena.remote.secret.key': 'secret' }
const reply = (status: number, body = '') => ({ status, body: Buffer.from(body) })
const error = (status: number, code: string) => reply(status, `<Error><Code>${code}</Code></Error>`)

function scripted(properties, respond = (_request) => reply(204), environment = {}) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const requests = []
  const send = async (request) => {
    requests.push(request)
    return respond(request)
  }
  const host = { ...node.host, bucket: undefined, environment, http: { send } }
  const config = new BrokerConfig({ 'milena.remote.url': 'http://store.test/bucket/some/prefix', ...properties })
  const store = openStore(host, config)
  /** The access key and the region with which a request is signed. */
  const signer = async () => {
    await simulation.complete(store.delete('k'))
    return /Credential=(\w+)\/\d+\/([\w-]+)\//.exec(requests.at(-1).headers.authorization)!.slice(1)
  }
  return { simulation, node, store, requests, signer }
}

t.test('the bucket is in the path or in the host name, and the region follows from the host', async (t) => {
  const cases = [
    ['http://store.test:9000/b/p/', 'http://store.test:9000/b/p/k', 'us-east-1'],
    ['https://s3.eu-west-1.amazonaws.com/b', 'https://b.s3.eu-west-1.amazonaws.com/k', 'eu-west-1'],
    ['https://s3.eu-west-1.amazonaws.com/b.c/p', 'https://s3.eu-west-1.amazonaws.com/b.c/p/k', 'eu-west-1'],
    ['https://obs.eu-de.otc.t-systems.com/b/p', 'https://b.obs.eu-de.otc.t-systems.com/p/k', 'eu-de'],
  ]
  for (const [url, target, region] of cases) {
    const { signer, requests } = scripted({ ...KEYS, 'milena.remote.url': url })
    t.strictSame([(await signer())[1], requests[0].url], [region, target])
  }
})

t.test('a PUT has a plain body with its MD5, and is repeated after a broken connection or a 503', async (t) => {
  const { simulation, store, requests } = scripted(KEYS, () => {
    if (requests.length === 1) throw new NetworkError('ECONNRESET', 'reset')
    return requests.length === 2 ? error(503, 'SlowDown') : reply(200)
  })
  await simulation.complete(store.put('k', [Buffer.from('a'), Buffer.from('bc')]))
  t.equal(requests.length, 3)
  t.match(requests[2].headers, { 'content-length': '3', 'content-md5': 'kAFQmDzST7DWlj99KOF/cg==' })
})

t.test('no wrong response passes for success, for an empty bucket or for a missing object', async (t) => {
  const cases = [
    [(store) => store.put('k', [Buffer.from('a')]), error(200, 'InternalError')],
    [(store) => store.list('', ''), reply(200, '<html>Welcome</html>')],
    [(store) => store.get('k', 0, 1), error(404, 'NoSuchBucket')],
    [(store) => store.get('k', 5, 1), reply(200, 'the range was ignored')],
    [(store) => store.delete('k'), error(403, 'AccessDenied')],
  ]
  for (const [call, response] of cases) {
    const { simulation, store } = scripted(KEYS, () => response)
    await t.rejects(simulation.complete(call(store)), { name: 'StoreError', reason: 'failed' })
  }
})

t.test('keys come from the properties, then the environment, then a profile that may change', async (t) => {
  const variables = { AWS_ACCESS_KEY_ID: 'ENV', AWS_SECRET_ACCESS_KEY: 's', AWS_REGION: 'eu-north-1' }
  t.strictSame(await scripted(KEYS, undefined, variables).signer(), ['ID', 'eu-north-1'])
  t.equal((await scripted({}, undefined, variables).signer())[0], 'ENV')
  const { simulation, node, signer } = scripted({}, undefined, { AWS_SHARED_CREDENTIALS_FILE: '/c', AWS_PROFILE: 'p' })
  const profile = (id: string) =>
    `[default]\r\naws_access_key_id=NO\r\n[p] # ours\r\naws_access_key_id = ${id}\r\naws_secret_access_key = s\r\n`
  writeFile(node, '/c', profile('FIRST'))
  t.equal((await signer())[0], 'FIRST')
  writeFile(node, '/c', profile('SECOND'))
  await simulation.run(61_000)
  t.equal((await signer())[0], 'SECOND')
})

t.test('a web identity is exchanged for keys, which are renewed before they expire', async (t) => {
  const variables = { AWS_WEB_IDENTITY_TOKEN_FILE: '/t', AWS_ROLE_ARN: 'role', AWS_ENDPOINT_URL_STS: 'http://sts.test' }
  let count = 0
  const respond = ({ method }) => {
    if (method !== 'POST') return reply(204)
    const expiry = new Date(node.wallClockMs() + 3_600_000).toISOString()
    const fields = `<AccessKeyId>K${++count}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>`
    const session = `<SessionToken>a&amp;b</SessionToken><Expiration>${expiry}</Expiration>`
    const result = `<Credentials>${fields}${session}</Credentials>`
    return reply(200, `<R><AssumeRoleWithWebIdentityResult>${result}</AssumeRoleWithWebIdentityResult></R>`)
  }
  const { simulation, node, requests, signer } = scripted({}, respond, variables)
  writeFile(node, '/t', 'token\n')
  t.equal((await signer())[0], 'K1')
  t.match(requests[0].body, /RoleArn=role.*WebIdentityToken=token$/)
  t.equal(requests[1].headers['x-amz-security-token'], 'a&b')
  await simulation.run(3_000_000)
  t.equal((await signer())[0], 'K1')
  await simulation.run(400_000)
  t.equal((await signer())[0], 'K2')
})

t.test('the metadata services of containers and instances are asked only if they are named', async (t) => {
  const variables = {
    AWS_CONTAINER_CREDENTIALS_FULL_URI: 'https://container.test/keys',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://instance.test',
  }
  const respond = ({ url }) => {
    const keys = { AccessKeyId: new URL(url).hostname.split('.')[0], SecretAccessKey: 's', Token: 't' }
    return reply(200, /(keys|role)$/.test(url) ? JSON.stringify(keys) : 'role')
  }
  const unnamed = scripted({}, respond, variables)
  await t.rejects(unnamed.signer(), /no credentials for the bucket/)
  t.strictSame(unnamed.requests, [])
  for (const source of ['container', 'instance']) {
    t.equal((await scripted({ 'milena.remote.credential.sources': source }, respond, variables).signer())[0], source)
  }
})

const CONTAINER = { 'milena.remote.credential.sources': 'container' }
const ON_LOOPBACK = { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://127.0.0.1:1/keys' }

t.test('keys outlast an outage of their source until they expire, and that source is not flooded', async (t) => {
  let isDown = false
  const respond = ({ url }) => {
    if (!url.endsWith('/keys')) return reply(204)
    const Expiration = new Date(node.wallClockMs() + 600_000).toISOString()
    const keys = JSON.stringify({ AccessKeyId: 'K', SecretAccessKey: 'hush', Token: 'hush', Expiration })
    return reply(200, isDown ? keys.slice(0, -1) : keys)
  }
  const { simulation, node, requests, signer } = scripted(CONTAINER, respond, ON_LOOPBACK)
  await signer()
  isDown = true
  await simulation.run(590_000)
  t.equal((await signer())[0], 'K')
  await simulation.run(11_000)
  requests.length = 0
  const message = /^no credentials for the bucket: the response is not JSON$/
  for (let count = 0; count < 5; count++) await t.rejects(signer(), { message })
  t.equal(requests.length, 1)
  isDown = false
  await simulation.run(1000)
  t.equal((await signer())[0], 'K')
})

t.test('keys that have expired while the machine was suspended are renewed at once', async (t) => {
  let [nowMs, count] = [Date.UTC(2026, 0), 0]
  const send = async () => {
    const Expiration = new Date(nowMs + 3_600_000).toISOString()
    return reply(200, JSON.stringify({ AccessKeyId: `K${++count}`, SecretAccessKey: 's', Token: 't', Expiration }))
  }
  const host = { clock: { now: () => nowMs, monotonic: () => 0 }, http: { send }, environment: ON_LOOPBACK }
  const chain = new CredentialChain(host, ['container'], 'region')
  await Promise.all([chain.get(), chain.get()])
  nowMs += 7_200_000
  t.equal((await chain.get()).accessKey, 'K2')
})

t.test("a container's token goes to another machine only over TLS", async (t) => {
  const variables = { AWS_CONTAINER_CREDENTIALS_FULL_URI: 'http://other.test/', AWS_CONTAINER_AUTHORIZATION_TOKEN: 't' }
  const { signer, requests } = scripted(CONTAINER, undefined, variables)
  await t.rejects(signer(), /neither an https URL nor on this machine/)
  t.strictSame(requests, [])
})

t.test('keys in the URL are refused without being quoted', async (t) => {
  const name = 'milena.remote.url'
  for (const url of ['https://ID:hush@store.test/b', 's3://ID:1/hush@b', 'https://store.test/b?secret=hush']) {
    t.match(configFault(name, brokerConfigRow(name), url), /^Invalid value \[hidden\] .* Must have no @/)
  }
})
