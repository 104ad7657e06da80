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
    ['https://b.obs.eu-de.otc.t-systems.com/p', 'https://b.obs.eu-de.otc.t-systems.com/p/k', 'eu-de'],
    ['https://s3-eu-logs.s3.eu-west-1.amazonaws.com', 'https://s3-eu-logs.s3.eu-west-1.amazonaws.com/k', 'eu-west-1'],
    ['https://b.c.s3.eu-west-1.amazonaws.com/p', 'https://s3.eu-west-1.amazonaws.com/b.c/p/k', 'eu-west-1'],
    ['https://b.s3.amazonaws.com/p/q', 'https://b.s3.amazonaws.com/p/q/k', 'us-east-1'],
    ['https://s3.eu-west-2.store.test/b', 'https://s3.eu-west-2.store.test/b/k', 'eu-west-2'],
    ...['s3-fips.us-west-2', 's3-fips.dualstack.us-west-2', 's3-us-west-2', 'bucket.vpce-1a-2b.s3.us-west-2.vpce']
      .map((name) => `${name}.amazonaws.com`)
      .flatMap((host) => [`${host}/b`, `b.${host}`].map((at) => [`https://${at}`, `https://b.${host}/k`, 'us-west-2'])),
  ]
  for (const [url, target, region] of cases) {
    const { signer, requests } = scripted({ ...KEYS, 'milena.remote.url': url })
    t.strictSame([(await signer())[1], requests[0].url], [region, target])
    t.notOk(configFault('milena.remote.url', brokerConfigRow('milena.remote.url'), url))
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

t.test('only a PUT asks for server-side encryption, in signed headers', async (t) => {
  const name = 'x-amz-server-side-encryption'
  const asked = ({ headers }) => [headers[name], headers[`${name}-aws-kms-key-id`]].filter(Boolean)
  for (const [properties, expected] of [
    [{}, []],
    [{ 'milena.remote.sse': 'AES256' }, ['AES256']],
    [{ 'milena.remote.sse.kms.key': 'alias/a' }, ['aws:kms', 'alias/a']],
  ] as const) {
    const { simulation, store, requests } = scripted({ ...KEYS, ...properties }, () => reply(200, 'a'))
    await simulation.complete(store.put('k', [Buffer.from('a')]))
    await simulation.complete(store.get('k', 0, 1))
    t.strictSame(requests.map(asked), [expected, []])
    t.equal(requests[0].headers.authorization.includes(name), expected.length > 0)
  }
})

t.test('a 307 is followed for one request, and only to the same bucket of the same provider', async (t) => {
  const home = 'https://b.s3.amazonaws.com/k'
  const redirected = (location: string, bucketUrl = 'https://s3.amazonaws.com/b') =>
    scripted({ ...KEYS, 'milena.remote.url': bucketUrl }, ({ url }) =>
      url === location && url !== home ? reply(204) : { ...reply(307), location },
    )
  const regional = 'https://b.s3-eu-west-1.amazonaws.com/k'
  const { signer, requests } = redirected(regional)
  t.strictSame([(await signer())[1], (await signer())[1]], ['eu-west-1', 'eu-west-1'])
  t.match(requests, [{ url: home }, { url: regional }, { url: home }, { url: regional }])
  await t.rejects(redirected(home).signer(), /307/, 'a loop ends')
  for (const [location, from] of [
    ['https://other.test/k'],
    ['https://other.s3.amazonaws.com/k'],
    ['https://b.s3-1.eu-west-1.elb.amazonaws.com/k'],
    ['https://b.s3.amazonaws.com.other.test/k'],
    ['https://b.s3.amazonaws.com:8443/k'],
    ['https://b.s3.amazonaws.com/other'],
    ['http://b.s3.amazonaws.com/k'],
    [regional, 'https://s3-fips.us-east-1.amazonaws.com/b'],
    ['https://other.store.test/b/k', 'https://store.test/b'],
  ]) {
    const refused = redirected(location, from)
    await t.rejects(refused.signer(), /307/)
    t.equal(refused.requests.length, 1, location)
  }
})

t.test("once the store has refused this machine's time, requests are signed with the store's", async (t) => {
  for (const refusal of [
    reply(403, '<Error><Code>RequestTimeTooSkewed</Code><ServerTime>2040-01-01T10:00:00Z</ServerTime></Error>'),
    { ...error(403, 'RequestTimeTooSkewed'), date: 'Sun, 01 Jan 2040 10:00:00 GMT' },
  ]) {
    const respond = ({ headers }) => (headers['x-amz-date'].startsWith('20400101T1000') ? reply(204) : refusal)
    const { signer, requests } = scripted(KEYS, respond)
    await signer()
    await signer()
    t.equal(requests.length, 3)
  }
})

t.test('a listing goes on past pages without objects, unless the store repeats itself', async (t) => {
  const entry = (key: string) => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`
  const list = (pages: Record<string, string>) => {
    const { simulation, store } = scripted({ ...KEYS, 'milena.remote.url': 'http://store.test/b' }, ({ url }) => {
      const page = pages[/\?(.*)&prefix=$/.exec(url)![1]]
      return reply(200, `<ListBucketResult><IsTruncated>true</IsTruncated>${page}</ListBucketResult>`)
    })
    return simulation.complete(store.list('', 'a'))
  }
  const found = { objects: [{ key: 'z', size: 1 }], isLast: false }
  const first = { 'marker=a': '<NextMarker>b</NextMarker>' }
  t.strictSame(await list({ ...first, 'marker=b': entry('c/'), 'marker=c%2F': entry('z') }), found)
  const second = { 'marker=a': '', 'list-type=2&start-after=a': '<NextContinuationToken>0=</NextContinuationToken>' }
  t.strictSame(await list({ ...second, 'continuation-token=0%3D&list-type=2': entry('z') }), found)
  await t.rejects(list({ ...first, 'marker=b': '<NextMarker>a</NextMarker>' }), /does not advance/)
})

t.test("a profile's role is assumed with the keys of its source", async (t) => {
  /** The id of the new key names the caller, the role and the external id. */
  const respond = ({ method, headers, body }) => {
    if (method !== 'POST') return reply(204)
    const { Action, RoleArn, ExternalId = '', WebIdentityToken } = Object.fromEntries(new URLSearchParams(body))
    const id = `${WebIdentityToken ?? /Credential=(\w+)/.exec(headers.authorization)![1]}_${RoleArn}${ExternalId}`
    const keys = `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`
    return reply(200, `<R><${Action}Result><Credentials>${keys}</Credentials></${Action}Result></R>`)
  }
  const variables = {
    AWS_CONFIG_FILE: '/config',
    AWS_SHARED_CREDENTIALS_FILE: '/keys',
    AWS_ENDPOINT_URL_STS: 'http://sts.test',
    AWS_ACCESS_KEY_ID: 'ENV',
    AWS_SECRET_ACCESS_KEY: 's',
  }
  const keyOf = async (lines: string, sources = 'profile') => {
    const { node, signer } = scripted({ 'milena.remote.credential.sources': sources }, respond, variables)
    writeFile(node, '/config', `[default]\nrole_arn=a\n${lines}`)
    writeFile(node, '/keys', '[default]\naws_access_key_id=OWN\naws_secret_access_key=s')
    writeFile(node, '/token', 'TOKEN')
    return (await signer())[0]
  }
  const chained = 'source_profile=p\n[profile p]\nrole_arn=b\nsource_profile='
  t.equal(await keyOf('source_profile=default\nexternal_id=7'), 'OWN_a7')
  t.equal(await keyOf(`${chained}default`), 'OWN_b_a')
  t.equal(await keyOf('web_identity_token_file=/token'), 'TOKEN_a')
  t.equal(await keyOf('credential_source=Environment', 'profile,environment'), 'ENV_a')
  await t.rejects(keyOf('credential_source=Environment'), /needs environment among the credential sources/)
  await t.rejects(keyOf(`${chained}p`), /the profile p is in a cycle/)
  await t.rejects(keyOf('source_profile=absent'), /the profile absent does not exist/)
  await t.rejects(keyOf('source_profile=p\n[profile p]'), /no source_profile or credential_source that has keys/)
})

t.test('a profile that cannot be used is an error, and no later source stands in for it', async (t) => {
  const keyOf = async (text: string, AWS_PROFILE = '') => {
    const variables = { AWS_CONFIG_FILE: '/config', AWS_PROFILE, AWS_ACCESS_KEY_ID: 'ENV', AWS_SECRET_ACCESS_KEY: 's' }
    const { node, signer } = scripted(
      { 'milena.remote.credential.sources': 'profile,environment' },
      undefined,
      variables,
    )
    writeFile(node, '/config', text)
    return (await signer())[0]
  }
  for (const name of ['credential_process', 'sso_session', 'sso_start_url', 'aws_access_key_id', 'source_profile']) {
    for (const head of ['[default]', '[profile default]', '[default]\nrole_arn=a\nsource_profile=p\n[profile p]']) {
      await t.rejects(keyOf(`${head}\n${name}=hush`), new RegExp(`the profile \\w+ has ${name}, (?!.*hush)`))
    }
  }
  await t.rejects(keyOf('[default]', 'p'), /the profile p does not exist/)
  t.equal(await keyOf('[profile p]\nregion=eu-west-1', 'p'), 'ENV')
})

t.test('a request waits for a store that throttles, but not for ever', async (t) => {
  const { signer, requests } = scripted(KEYS, () => (requests.length === 10 ? reply(204) : error(503, 'SlowDown')))
  await signer()
  await t.rejects(signer(), /503 SlowDown/)
  t.equal(requests.length, 30)
})
