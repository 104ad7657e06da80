// The schema registry of a client command. It has credentials of its own, because it may be another party's server,
// which must not learn the password for the cluster.

import { splitList } from '../../broker/config/config-row.ts'
import { RegistryClient, RegistryError, type RegistryTarget } from '../../client/registry/registry-client.ts'
import { RemoteSchemas } from '../../client/registry/remote-schemas.ts'
import type { SchemaFinder } from '../../client/registry/schema-finder.ts'
import { SchemaWorker } from '../../client/registry/schema-worker.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { DEFAULT_REGISTRY, DEFAULT_SERVICE } from '../option-table.ts'
import { ClientFile } from './client-file.ts'
import { checkSetting, isLocalBootstrap, type Settings } from './settings.ts'

/** The names in the files of Confluent's clients. */
const [URL_PROPERTY, USER_INFO, BEARER_TOKEN] = ['schema.registry.url', 'basic.auth.user.info', 'bearer.auth.token']
const [LOGICAL_CLUSTER, IDENTITY_POOL] = ['bearer.auth.logical.cluster', 'bearer.auth.identity.pool.id']

/** Rejects with UsageError, also if the settings name another cluster but not its registry. */
export async function registryClient(context: Context): Promise<RegistryClient> {
  const client = await optionalRegistryClient(context)
  if (client !== null) return client
  throw new UsageError('this command uses a schema registry; give that of the cluster with --registry URL')
}

/** null if the settings name another cluster but not its registry: the local one has other schemas under its ids. */
export async function optionalRegistryClient(context: Context): Promise<RegistryClient | null> {
  const [host, settings] = await Promise.all([context.host(), context.settings()])
  const file = new ClientFile(settings['command-config'], context.surroundings)
  const listed = file.get(URL_PROPERTY)?.split(',')[0]?.trim()
  const fileUrl = listed ? checkSetting('registry', listed, `${file.path}: ${URL_PROPERTY}`) : undefined
  const url = settings.registry ?? fileUrl ?? (isLocal(settings) ? DEFAULT_REGISTRY : undefined)
  if (url === undefined) return null
  const login = loginOf(settings) ?? (url === fileUrl ? loginInFile(file) : undefined)
  const { ca, cert, key, 'registry-ca': authority = ca } = settings
  const pemFiles = { ...(authority && { ca: authority }), ...(cert && { cert }), ...(key && { key }) }
  const tls =
    url.startsWith('https:') && Object.keys(pemFiles).length > 0
      ? await (await import('./tls.ts')).tlsOptions(host, pemFiles, new ClientFile(undefined, context.surroundings))
      : undefined
  return new RegistryClient(host.http, { url, login, tls })
}

/** The source of an import. It gets nothing from the settings, which are the target's. Rejects with UsageError. */
export async function sourceRegistryClient(context: Context, given: string, path?: string, ca?: string) {
  if (given.includes('@')) throw new UsageError("the source's login belongs in the file of --source-config")
  const url = checkSetting('registry', given, 'the source')
  const host = await context.host()
  const file = new ClientFile(path, context.surroundings)
  const listed = splitList(file.get(URL_PROPERTY) ?? '')
  if (listed.length > 0 && !listed.some((one) => checkSetting('registry', one, `${path}: ${URL_PROPERTY}`) === url)) {
    throw new UsageError(`${path}: ${URL_PROPERTY} does not list ${url}, so the file's login is not for that registry`)
  }
  const login = loginInFile(file)
  if (!url.startsWith('https:')) {
    // Without a scheme the URL is taken for http, which would send a hosted registry's key in the clear.
    if (login && !given.includes('://')) throw new UsageError("begin the source's URL with https:// or http://")
    return new RegistryClient(host.http, { url, login })
  }
  const { tlsOptions } = await import('./tls.ts')
  const tls = await tlsOptions(host, ca ? { ca } : {}, file.below('schema.registry.', context.surroundings))
  return new RegistryClient(host.http, { url, login, tls })
}

export async function schemaFinder(client: RegistryClient, context: Context): Promise<SchemaFinder> {
  const host = await context.host()
  const schemas = new RemoteSchemas(client, host.clock)
  // A command serves nobody else, so it saves the start of a thread.
  const worker = new SchemaWorker({ ...host, startThread: undefined })
  return { find: (name) => schemas.find(name, context.interruption()), worker }
}

const isLocal = ({ bootstrap, service = DEFAULT_SERVICE, 'command-config': file }: Settings): boolean =>
  bootstrap === undefined ? service === DEFAULT_SERVICE && file === undefined : isLocalBootstrap(bootstrap)

function loginOf(settings: Settings): RegistryTarget['login'] {
  const { 'registry-user': user, 'registry-password': password, 'registry-token': token } = settings
  if (token !== undefined) return { token }
  if (user !== undefined && password !== undefined) return { user, password }
  if ((user ?? password) === undefined) return undefined
  throw new UsageError('the settings registry-user and registry-password belong together')
}

function loginInFile(file: ClientFile): RegistryTarget['login'] {
  const property = (name: string) => file.get(`schema.registry.${name}`) || file.get(name)
  const [token, userInfo] = [property(BEARER_TOKEN), property(USER_INFO)]
  if (token) return { token, logicalCluster: property(LOGICAL_CLUSTER), identityPool: property(IDENTITY_POOL) }
  if (!userInfo) return undefined
  const [, user, password] = /^([^:]*):(.*)$/s.exec(userInfo) ?? []
  if (user !== undefined && password !== undefined) return { user, password }
  throw new UsageError(`${file.path}: ${USER_INFO} must be USER:PASSWORD`)
}

const FAILURES = {
  unreachable: [ExitCode.UNREACHABLE, 'Check the URL of --registry, and that http or https matches.'],
  denied: [ExitCode.DENIED, 'The login is MILENA_REGISTRY_USER and MILENA_REGISTRY_PASSWORD, or that of a profile.'],
  'not-found': [ExitCode.NOT_FOUND],
  refused: [ExitCode.FAILED],
} as const

/** null for an error that is not a registry's. */
export function registryFailure(error: unknown): CommandFailure | null {
  if (!(error instanceof RegistryError)) return null
  const [exitCode, hint] = FAILURES[error.reason]
  return new CommandFailure(error.message, exitCode, hint)
}
