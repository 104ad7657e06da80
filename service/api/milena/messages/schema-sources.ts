// Where the console's schemas come from: the registry that the operator has named, or else the cluster's own. In both,
// a caller gets only the schemas of subjects whose topics it may describe.

import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { RegistryClient, RegistryError } from '../../../../client/registry/registry-client.ts'
import { RemoteSchemas } from '../../../../client/registry/remote-schemas.ts'
import type { FoundSchema, SchemaFinder, SchemaName } from '../../../../client/registry/schema-finder.ts'
import { readConfigFile } from '../../../../host/config-file.ts'
import { DiskError } from '../../../../host/disk.ts'
import { trustingOnly } from '../../../../host/tls.ts'
import { CommonError } from '../../../errors.ts'
import { SubjectAccess } from '../../../registry/access.ts'
import { RegistryError as OwnRegistryError } from '../../../registry/errors.ts'
import type { RegistryOnDemand } from '../../../registry/on-demand.ts'
import type { Registry, RegistryCaller } from '../../../registry/registry.ts'

/** A user waits for the page meanwhile. */
const TIMEOUT_MS = 5000
/** The largest schema, escaped as JSON. */
const MAX_RESPONSE_SIZE = 4 * 1024 * 1024
const MAX_CA_FILE_SIZE = 1024 * 1024

export class SchemaSources {
  readonly #services: ServicePort
  readonly #own: RegistryOnDemand
  #external: RemoteSchemas | undefined

  constructor(services: ServicePort, own: RegistryOnDemand) {
    this.#services = services
    this.#own = own
  }

  /** For one request. */
  finderFor(caller: RegistryCaller, signal: AbortSignal): SchemaFinder {
    const url = this.#services.config.get('milena.service.registry.url')
    const find = async (name: SchemaName) =>
      url === null ? findOwn(await this.#own.as(caller), name) : this.#findExternal(url, caller, name, signal)
    const worker = this.#own.worker.as(new SubjectAccess(this.#services, caller).user)
    return { find: (name) => find(name).catch(asRegistryError), worker }
  }

  /** That registry sees the operator's login and not the caller, so the caller's ACLs are applied here. */
  async #findExternal(url: string, caller: RegistryCaller, name: SchemaName, signal: AbortSignal) {
    this.#external ??= openExternal(this.#services, url)
    const access = new SubjectAccess(this.#services, caller)
    if ('subject' in name) access.check('describe', name.subject)
    else if (access.isRestricted && !(await this.#external.subjectsOf(name, signal)).some((one) => access.shows(one))) {
      throw new RegistryError('not-found', 'Schema not found')
    }
    return this.#external.find(name, signal)
  }
}

async function findOwn(registry: Registry, name: SchemaName): Promise<FoundSchema> {
  const stored = await ('id' in name
    ? registry.schemaById(name.id, name.usedIn ?? '')
    : 'guid' in name
      ? registry.schemaByGuid(name.guid)
      : registry.version(name.subject, name.version))
  const references = new Map((await registry.referencesOf(stored)).map(({ name, schema }) => [name, schema.schema]))
  const version = 'subject' in name && 'version' in stored ? Number(stored.version) : null
  return { id: stored.id, version, source: { type: stored.schemaType, text: stored.schema, references } }
}

function openExternal({ host, config }: ServicePort, url: string): RemoteSchemas {
  const user = config.get('milena.service.registry.user')
  const password = config.get('milena.service.registry.password') ?? ''
  const token = config.get('milena.service.registry.token')
  const login = token !== null ? { token } : user !== null ? { user, password } : undefined
  const caFile = url.startsWith('https:') ? config.get('milena.service.registry.ca.file') : null
  const tls = caFile === null ? undefined : trustingOnly(readConfigFile(host, caFile, MAX_CA_FILE_SIZE).toString())
  const target = { url: url.replace(/\/+$/, ''), login, tls, timeoutMs: TIMEOUT_MS, maxSize: MAX_RESPONSE_SIZE }
  return new RemoteSchemas(new RegistryClient(host.http, target), host.clock)
}

function asRegistryError(error: unknown): never {
  if (error instanceof DiskError) {
    throw new RegistryError('unreachable', `milena.service.registry.ca.file cannot be read: ${error.message}`)
  }
  if (error instanceof OwnRegistryError) {
    throw new RegistryError(error.reason.startsWith('unknown-') ? 'not-found' : 'refused', error.message)
  }
  if (!(error instanceof CommonError)) throw error
  throw new RegistryError(error.reason === 'denied' ? 'denied' : 'unreachable', error.message)
}
