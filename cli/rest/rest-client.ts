// The REST API for commands. It logs in as needed, and turns errors into CommandFailure with their exit codes.
//
//   const rest = await restClient(context)
//   const { queues } = await rest.call<QueueList>('GET', `${await rest.projectPath()}/queues`, { query: { name } })

import { variable } from '../../jobs/variables.ts'
import { UsageError } from '../arguments.ts'
import { isLocalBootstrap, type Settings } from '../connection/settings.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { DEFAULT_SERVICE } from '../option-table.ts'
import { type HttpCall, HttpService, RestFailure } from './http.ts'
import { type Project, usualProject } from './keystone.ts'
import { findSession, type SessionSource } from './sessions.ts'
import { signatureHeaders } from './signing.ts'
import type { RestSession } from './token-file.ts'

type QueryValue = string | number | boolean | undefined

export interface RestOptions {
  /** Undefined values are left out, and an array repeats its name. */
  readonly query?: Readonly<Record<string, QueryValue | readonly QueryValue[]>>
  /** A string is JSON text already. */
  readonly body?: object | string
  readonly signal?: AbortSignal
  /** A response of this media type is returned as text. */
  readonly textType?: string
  readonly revive?: HttpCall['revive']
}

export async function restClient(context: Context, given?: Settings): Promise<RestClient> {
  const settings = given ?? (await context.settings())
  return new RestClient({ http: httpService(settings), settings, warn: (text) => context.output.warn(text) })
}

/** Throws UsageError if only a Kafka address of another cluster is given: the default URL is not its service. */
export function httpService(settings: Settings): HttpService {
  const { service, bootstrap, 'command-config': file } = settings
  if (service === undefined && (bootstrap === undefined ? file !== undefined : !isLocalBootstrap(bootstrap))) {
    const cluster = bootstrap === undefined ? `of ${file}` : `at ${bootstrap}`
    throw new UsageError(`this command uses the REST API; give that of the cluster ${cluster} with --service URL`)
  }
  return new HttpService(service ?? DEFAULT_SERVICE, settings)
}

/** Follows the words "the access key". */
export const keySource = ({ 'access-key': key }: Settings): string =>
  key === variable('MILENA_ACCESS_KEY') ? 'in MILENA_ACCESS_KEY' : 'of the profile or of -X'

export class RestClient {
  readonly #source: SessionSource
  readonly #key: { readonly access: string; readonly secret: string } | null
  #session: Promise<RestSession> | undefined

  constructor(source: SessionSource) {
    const { 'access-key': access, 'secret-key': secret } = source.settings
    if ((access === undefined) !== (secret === undefined) || !/^\w*$/.test(access ?? '')) {
      throw new UsageError(
        'the settings access-key and secret-key belong together, and a key has only letters and digits',
      )
    }
    this.#source = source
    this.#key = access === undefined || secret === undefined ? null : { access, secret }
  }

  /** The URL of the node that gets the calls. */
  node(): Promise<string> {
    return this.#source.http.node()
  }

  /** `/v2/PROJECT_ID`, which the paths of a project's resources begin with. */
  async projectPath(): Promise<string> {
    return `/v2/${(await this.project()).id}`
  }

  async project(): Promise<Project> {
    const project = this.#key === null ? (await this.#currentSession()).project : await this.#projectOfKey()
    if (project != null) return project
    const hint = 'Name a project in which the user has a role: milena login --project NAME, or -X project=NAME'
    throw new CommandFailure('the credentials are for no project', ExitCode.DENIED, hint)
  }

  /** Resolves to the response's JSON, or to null if it has none. The caller encodes the parameters in `path`. */
  async call<Body = null>(method: string, path: string, { query, body, ...others }: RestOptions = {}): Promise<Body> {
    const text = typeof body === 'object' ? JSON.stringify(body) : body
    const call = { method, path: path + queryText(query ?? {}), body: text, ...others }
    if (this.#key !== null) {
      return this.#exchange<Body>(call, signatureHeaders(this.#key.access, this.#key.secret, call)).catch((error) => {
        if (!(error instanceof RestFailure) || error.status !== 401) throw error
        const hint = `This command has used the access key ${keySource(this.#source.settings)}. Replace or remove it.`
        throw new RestFailure(401, error.message, hint)
      })
    }
    const used = await this.#currentSession()
    try {
      return await this.#exchange(call, { 'x-auth-token': used.token })
    } catch (error) {
      // A request that is refused for its token has had no effect.
      if (!(error instanceof RestFailure) || error.status !== 401) throw error
    }
    this.#session = findSession(this.#source, used.token)
    const { token, project } = await this.#session
    // A broker that was started again with an empty data directory has another id for the same project.
    const renewed = used.project && project ? call.path.replace(used.project.id, project.id) : call.path
    return this.#exchange({ ...call, path: renewed }, { 'x-auth-token': token })
  }

  async #exchange<Body>(call: HttpCall, headers: Record<string, string>): Promise<Body> {
    return (await this.#source.http.exchange<Body>({ ...call, headers })).body
  }

  #currentSession(): Promise<RestSession> {
    this.#session ??= findSession(this.#source)
    return this.#session
  }

  async #projectOfKey(): Promise<Project | undefined> {
    const { project } = this.#source.settings
    const { projects } = await this.call<{ projects: Project[] }>('GET', '/v3/auth/projects')
    return project === undefined
      ? usualProject(projects)
      : projects.find(({ id, name }) => [id, name].includes(project))
  }
}

function queryText(query: NonNullable<RestOptions['query']>): string {
  const pairs = new URLSearchParams()
  for (const [name, values] of Object.entries(query)) {
    for (const value of [values].flat()) if (value !== undefined) pairs.append(name, String(value))
  }
  return pairs.size === 0 ? '' : `?${pairs}`
}
