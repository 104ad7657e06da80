// Finds AWS credentials where AWS's own tools look for them, and renews temporary ones before they expire.

import { type ConfigFileHost, readConfigFile } from '../../host/config-file.ts'
import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import type { OutgoingRequest } from '../../host/http.ts'
import { NetworkError } from '../../host/network.ts'
import { StoreError } from '../../host/object-store.ts'
import { authorizationOf, formatTime, sha256Hex } from './signature-v4.ts'
import { rootOf, textAt } from './xml.ts'

const MAX_FILE_SIZE = 1024 * 1024
const TIMEOUT_MS = 5000
/** Keys without an expiry are looked up again after this time, so that a changed file takes effect. */
const REFRESH_MS = 60_000
const EXPIRY_MARGIN_MS = 5 * 60_000
/** A failure is remembered so long, because every request to the bucket would otherwise ask the source again. */
const FAILURE_MS = 1000
/** As in AWS's SDKs, only this machine and the agents of ECS and EKS get a container's token without TLS. */
const LOCAL_HOST = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/
const CONTAINER_ADDRESS = 'http://169.254.170.2'
const INSTANCE_ADDRESS = 'http://169.254.169.254'

export interface Credentials {
  readonly accessKey: string
  readonly secretKey: string
  readonly sessionToken?: string | undefined
  /** Epoch milliseconds. */
  readonly expiresAtMs?: number
}

export interface Role {
  readonly arn: string
  readonly sessionName?: string | undefined
  readonly externalId?: string | undefined
}

export type CredentialsHost = ConfigFileHost &
  Pick<Host, 'http' | 'environment'> & { readonly clock: Pick<Host['clock'], 'now' | 'monotonic'> }
type Source = (
  host: CredentialsHost,
  region: string,
  allowed: readonly string[],
) => Promise<Credentials | null> | Credentials | null

const SOURCES: Readonly<Record<string, Source>> = {
  environment: fromEnvironment,
  'web-identity': fromWebIdentity,
  profile: fromProfile,
  container: fromContainer,
  instance: fromInstance,
}

/** The values of a profile's credential_source, in lower case. */
const PROFILE_SOURCES = new Map([
  ['environment', 'environment'],
  ['ecscontainer', 'container'],
  ['ec2instancemetadata', 'instance'],
])

/**
 * Settings by which a profile names an identity. If it yields no keys, a later source must not stand in with another
 * identity. No command is ever run, because whoever creates a mirror can choose the profile.
 */
const UNUSABLE_SETTINGS: readonly (readonly [name: RegExp, reason: string])[] = [
  [/^credential_process$/, 'but Milena runs no commands; let the helper write its keys to the credentials file'],
  [/^(sso_(session|start_url|account_id|role_name)|login_session)$/, 'which is not supported; export its keys instead'],
  [/^aws_(access_key_id|secret_access_key)$/, 'but not the other half of the key in the same file'],
  [/^(source_profile|credential_source|web_identity_token_file)$/, 'but no role_arn'],
]

export const CREDENTIAL_SOURCES = Object.keys(SOURCES)

/** For messages: what the credentials are for, and how else they can be given. */
const BUCKET = { purpose: 'the bucket', advice: 'set milena.remote.access.key and milena.remote.secret.key' }

const NEVER = { monotonicMs: Number.POSITIVE_INFINITY, wallMs: Number.POSITIVE_INFINITY }

export class CredentialChain {
  readonly #host: CredentialsHost
  readonly #names: readonly string[]
  readonly #region: string
  readonly #use: typeof BUCKET
  #known: Credentials | null = null
  /** The last look-up, which may have failed or still be running. */
  #lookup: Promise<Credentials> | null = null
  /** When it is outdated. A suspended machine's monotonic clock stands still, and a wall clock may be set back. */
  #until = NEVER

  /** `names` are keys of SOURCES. The first source that is configured counts, even if it fails. */
  constructor(host: CredentialsHost, names: readonly string[], region: string, use = BUCKET) {
    this.#host = host
    this.#names = names
    this.#region = region
    this.#use = use
  }

  /** Rejects with StoreError. */
  get(): Promise<Credentials> {
    const { clock } = this.#host
    if (this.#lookup === null || clock.monotonic() >= this.#until.monotonicMs || clock.now() >= this.#until.wallMs) {
      this.#until = NEVER
      this.#lookup = this.#refresh()
    }
    return this.#lookup
  }

  async #refresh(): Promise<Credentials> {
    const { clock } = this.#host
    let validMs = FAILURE_MS
    try {
      const known = await this.#findOrKeep()
      const leftMs = (known.expiresAtMs ?? 0) - clock.now()
      validMs = leftMs > 0 ? Math.max(leftMs - EXPIRY_MARGIN_MS, Math.min(REFRESH_MS, leftMs / 2)) : REFRESH_MS
      return known
    } finally {
      this.#until = { monotonicMs: clock.monotonic() + validMs, wallMs: clock.now() + validMs }
    }
  }

  /** Keys that have not expired yet outlast an outage of their source. */
  async #findOrKeep(): Promise<Credentials> {
    try {
      this.#known = await this.#find()
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof DiskError || error instanceof NetworkError)) throw error
      if (this.#known === null || !(this.#host.clock.now() < (this.#known.expiresAtMs ?? 0))) {
        throw new StoreError('failed', `no credentials for ${this.#use.purpose}: ${error.message}`)
      }
    }
    return this.#known
  }

  async #find(): Promise<Credentials> {
    for (const name of this.#names) {
      const found = await SOURCES[name]!(this.#host, this.#region, this.#names)
      if (found !== null) return found
    }
    throw new StoreError('failed', `none was found in ${this.#names.join(', ') || 'any source'}; ${this.#use.advice}`)
  }
}

function fromEnvironment({ environment = {} }: CredentialsHost): Credentials | null {
  const { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey, AWS_SESSION_TOKEN: token } = environment
  return accessKey && secretKey ? { accessKey, secretKey, sessionToken: token || undefined } : null
}

/** `referrers` are the profiles that have led to this one by source_profile. */
async function fromProfile(
  host: CredentialsHost,
  region: string,
  allowed: readonly string[],
  name = host.environment?.AWS_PROFILE || 'default',
  referrers: readonly string[] = [],
): Promise<Credentials | null> {
  const sections = sectionsOf(host, name)
  const get = (key: string) => sections.map((values) => values.get(key)).find(Boolean)
  const fault = (text: string) => new StoreError('failed', `the profile ${name} ${text}`)
  const own = sections.map(staticKeys).find(Boolean) ?? null
  const [arn, parent, source] = [get('role_arn'), get('source_profile'), get('credential_source')]
  const tokenFile = get('web_identity_token_file')
  if (sections.length === 0 && name !== 'default') throw fault('does not exist')
  for (const [pattern, reason] of own === null && !arn ? UNUSABLE_SETTINGS : []) {
    const setting = sections.flatMap((values) => [...values.keys()]).find((key) => pattern.test(key) && get(key))
    if (setting !== undefined) throw fault(`has ${setting}, ${reason}`)
  }
  // A source profile's own keys come before its role, so a profile can be its own source.
  if (!arn || (own !== null && (referrers.length > 0 || !(parent || source || tokenFile)))) return own
  if (referrers.includes(name)) throw fault('is in a cycle of source_profile')
  if (get('mfa_serial')) throw fault('needs a code for mfa_serial, which cannot be asked for')
  const role = { arn, sessionName: get('role_session_name'), externalId: get('external_id') }
  if (tokenFile) return await assumeWithToken(host, region, tokenFile, role)
  const sourceName = PROFILE_SOURCES.get(source?.toLowerCase() ?? '')
  let keys: Credentials | null = null
  if (parent) keys = await fromProfile(host, region, allowed, parent, [...referrers, name])
  else if (sourceName !== undefined) {
    if (!allowed.includes(sourceName)) throw fault(`needs ${sourceName} among the credential sources`)
    keys = await SOURCES[sourceName]!(host, region, allowed)
  }
  if (keys === null) throw fault('has role_arn, but no source_profile or credential_source that has keys')
  return await assumeRole(host, region, keys, role)
}

function staticKeys(values: ReadonlyMap<string, string>): Credentials | null {
  const [accessKey, secretKey] = [values.get('aws_access_key_id'), values.get('aws_secret_access_key')]
  if (!accessKey || !secretKey) return null
  return { accessKey, secretKey, sessionToken: values.get('aws_session_token') || undefined }
}

/** A profile's settings in each of the two files, in their order of precedence. */
function sectionsOf(host: CredentialsHost, profile: string): Map<string, string>[] {
  const { environment = {}, disk, configDisk = disk } = host
  const home = environment.HOME ?? environment.USERPROFILE
  const read = (path?: string) => (path && configDisk.exists(path) ? readText(host, path) : '')
  const keys = read(environment.AWS_SHARED_CREDENTIALS_FILE || (home && `${home}/.aws/credentials`))
  const config = read(environment.AWS_CONFIG_FILE || (home && `${home}/.aws/config`))
  const plain = profile === 'default' ? sectionOf(config, profile) : null
  return [sectionOf(keys, profile), plain, sectionOf(config, `profile ${profile}`)].filter((one) => one !== null)
}

function sectionOf(text: string, wanted: string): Map<string, string> | null {
  let values: Map<string, string> | null = null
  let section = ''
  for (const line of text.split('\n').map((each) => each.replace(/(^|\s)[#;].*/s, '').trim())) {
    const equals = line.indexOf('=')
    if (/^\[.*\]$/.test(line)) section = line.slice(1, -1).trim().replace(/\s+/, ' ')
    if (section !== wanted) continue
    values ??= new Map()
    if (equals > 0) values.set(line.slice(0, equals).trim().toLowerCase(), line.slice(equals + 1).trim())
  }
  return values
}

async function fromWebIdentity(host: CredentialsHost, region: string): Promise<Credentials | null> {
  const { environment = {} } = host
  const { AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: arn } = environment
  if (!tokenFile || !arn) return null
  return await assumeWithToken(host, region, tokenFile, { arn, sessionName: environment.AWS_ROLE_SESSION_NAME })
}

async function assumeWithToken(host: CredentialsHost, region: string, tokenFile: string, role: Role) {
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: role.arn,
    RoleSessionName: role.sessionName || 'milena',
    WebIdentityToken: readText(host, tokenFile),
  })
  return await askSts(host, stsUrl(host, region), form, {})
}

/** Rejects with StoreError or NetworkError. */
export function assumeRole(host: CredentialsHost, region: string, keys: Credentials, role: Role): Promise<Credentials> {
  const form = new URLSearchParams({
    Action: 'AssumeRole',
    Version: '2011-06-15',
    RoleArn: role.arn,
    RoleSessionName: role.sessionName ?? 'milena',
    ...(role.externalId && { ExternalId: role.externalId }),
  })
  const url = stsUrl(host, region)
  const scope = { time: formatTime(host.clock.now()), region, service: 'sts' }
  const headers = { 'x-amz-date': scope.time, ...(keys.sessionToken && { 'x-amz-security-token': keys.sessionToken }) }
  const authorization = authorizationOf(keys.accessKey, keys.secretKey, scope, {
    method: 'POST',
    path: url.pathname,
    query: url.searchParams,
    headers: Object.entries({ ...headers, host: url.host }),
    bodyHash: sha256Hex(form.toString()),
  })
  return askSts(host, url, form, { ...headers, authorization })
}

function stsUrl({ environment = {} }: CredentialsHost, region: string): URL {
  const usual = `https://sts.${region}.${region.startsWith('cn-') ? 'amazonaws.com.cn' : 'amazonaws.com'}/`
  const url = URL.parse(environment.AWS_ENDPOINT_URL_STS || environment.AWS_ENDPOINT_URL || usual)
  if (url === null) throw new StoreError('failed', 'the endpoint of STS is not a URL')
  return url
}

async function askSts(host: CredentialsHost, url: URL, form: URLSearchParams, signed: Record<string, string>) {
  const headers = { ...signed, 'Content-Type': 'application/x-www-form-urlencoded' }
  const root = rootOf(await send(host, { method: 'POST', url: url.href, headers, body: form.toString() }))
  const field = (name: string) => textAt(root, `${form.get('Action')}Result`, 'Credentials', name)
  return temporary(field('AccessKeyId'), field('SecretAccessKey'), field('SessionToken'), field('Expiration'))
}

async function fromContainer(host: CredentialsHost): Promise<Credentials | null> {
  const { environment = {} } = host
  const path = environment.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI
  const url = path ? CONTAINER_ADDRESS + path : environment.AWS_CONTAINER_CREDENTIALS_FULL_URI
  if (!url) return null
  const parsed = URL.parse(url)
  if (parsed === null || (parsed.protocol !== 'https:' && !LOCAL_HOST.test(parsed.hostname))) {
    throw new StoreError('failed', "the container's credentials endpoint is neither an https URL nor on this machine")
  }
  const tokenFile = environment.AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE
  const token = tokenFile ? readText(host, tokenFile) : environment.AWS_CONTAINER_AUTHORIZATION_TOKEN
  return fromJson(await send(host, { method: 'GET', url, headers: token ? { Authorization: token } : {} }))
}

/** Version 2 of the instance metadata service. */
async function fromInstance(host: CredentialsHost): Promise<Credentials | null> {
  const { environment = {} } = host
  if (environment.AWS_EC2_METADATA_DISABLED?.toLowerCase() === 'true') return null
  const base = `${(environment.AWS_EC2_METADATA_SERVICE_ENDPOINT || INSTANCE_ADDRESS).replace(/\/$/, '')}/latest`
  const lifetime = { 'X-aws-ec2-metadata-token-ttl-seconds': '60' }
  const token = await send(host, { method: 'PUT', url: `${base}/api/token`, headers: lifetime })
  const headers = { 'X-aws-ec2-metadata-token': token.toString() }
  const url = `${base}/meta-data/iam/security-credentials/`
  const role = (await send(host, { method: 'GET', url, headers })).toString().trim()
  return fromJson(await send(host, { method: 'GET', url: url + encodeURIComponent(role), headers }))
}

function fromJson(body: Buffer): Credentials {
  try {
    const { AccessKeyId, SecretAccessKey, Token, Expiration } = JSON.parse(body.toString()) ?? {}
    return temporary(AccessKeyId, SecretAccessKey, Token, Expiration)
  } catch (error) {
    // The parser's message would quote the response, which may hold a key.
    throw error instanceof SyntaxError ? new StoreError('failed', 'the response is not JSON') : error
  }
}

function temporary(accessKey: unknown, secretKey: unknown, sessionToken: unknown, expiry: unknown): Credentials {
  const expiresAtMs = Date.parse(String(expiry))
  if (typeof accessKey !== 'string' || typeof secretKey !== 'string' || typeof sessionToken !== 'string') {
    throw new StoreError('failed', 'the response has no keys')
  }
  return { accessKey, secretKey, sessionToken, expiresAtMs: Number.isNaN(expiresAtMs) ? 0 : expiresAtMs }
}

const readText = (host: CredentialsHost, path: string): string =>
  readConfigFile(host, path, MAX_FILE_SIZE).toString().trim()

async function send({ http }: CredentialsHost, request: Omit<OutgoingRequest, 'timeoutMs' | 'maxSize'>) {
  const { status, body } = await http.send({ ...request, timeoutMs: TIMEOUT_MS, maxSize: MAX_FILE_SIZE })
  if (status === 200) return Buffer.from(body)
  const code = textAt(rootOf(body), 'Error', 'Code')?.slice(0, 100) ?? ''
  throw new StoreError('failed', `${new URL(request.url).origin} responds with ${status} ${code}`.trim())
}
