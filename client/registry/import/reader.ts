// Reads all that a registry holds through its REST API. Registries differ in what they implement of Confluent's API,
// so only the lists of subjects and versions, and the look-up of a version, have to exist.

import { mapInWindows } from '../../../host/scheduling/in-windows.ts'
import { contextOf, GLOBAL_CONTEXT, subjectIn } from '../../../schemas/contexts.ts'
import { type Contract, isObject, type Members, unlessEmpty } from '../../../schemas/contracts.ts'
import { configIn } from '../../../schemas/registry-settings.ts'
import { isId, isReference, type Reference, withIdGap } from '../../../schemas/topic-records.ts'
import { type RegistryCall, RegistryError } from '../registry-client.ts'
import { isSubjectName, pathOf } from '../subjects.ts'
import type { Callable } from './retrying-client.ts'

const CALLS_IN_FLIGHT = 8
/** Characters of all responses, most of which stay in memory. */
const MAX_TOTAL_SIZE = 512 * 1024 * 1024
/** With schemas of the largest size, a page is still within what Milena's registry sends. */
const SCHEMAS_PER_PAGE = 30
/** Registries that cut their lists do so at a multiple of this. */
const USUAL_LIST_LIMIT = 1000
/** The registry lacks the thing, or the route, or takes the name of a context for an invalid subject. */
const ABSENT_STATUSES = [404, 405, 422, 501]

export interface ListedVersion extends Contract {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly guid: string | undefined
  readonly schemaType: string
  readonly schema: string
  readonly references: readonly Reference[]
  readonly deleted: boolean
}

/** A scope is a subject or a context. That of the default context is ''. */
export interface Contents {
  readonly versions: ListedVersion[]
  /** By scope, what is set there. */
  readonly configs: Map<string, Members>
  readonly modes: Map<string, string>
  readonly warnings: string[]
  /** Also covers the ids of schemas that are permanently deleted, excluded or hidden from the login. */
  highestId: number
}

export interface ReadOptions {
  readonly withSettings: boolean
  readonly excluded?: readonly string[]
  /** Scopes whose settings are read although they have no versions. */
  readonly scopes?: readonly string[]
  onProgress(versionCount: number): void
}

/** Rejects with RegistryError. */
export const readRegistry = (client: Callable, options: ReadOptions): Promise<Contents> =>
  new Reader(client, options).read()

const isText = (value: unknown): value is string => typeof value === 'string'

const unexpected = (path: string) => new RegistryError('refused', `the response to GET ${path} is not a registry's`)

function unlessAbsent<Result>(call: Promise<Result>, statuses = ABSENT_STATUSES): Promise<Result | null> {
  return call.catch((error: unknown) => {
    if (error instanceof RegistryError && statuses.includes(error.reply?.status ?? 0)) return null
    throw error
  })
}

class Reader {
  readonly #client: Callable
  readonly #options: ReadOptions
  readonly #contents: Contents = { versions: [], configs: new Map(), modes: new Map(), warnings: [], highestId: 0 }
  #size = 0

  constructor(client: Callable, options: ReadOptions) {
    this.#client = client
    this.#options = options
  }

  async read(): Promise<Contents> {
    const { withSettings, scopes = [] } = this.#options
    const lists = [await this.#list('/subjects', { deleted: true }, isText)]
    const names = await unlessAbsent(this.#list('/contexts', {}, isText))
    const contexts = (names ?? []).filter((name) => /^\.[^:]+$/.test(name)).map((name) => `:${name}:`)
    for (const subjectPrefix of contexts) {
      lists.push(await this.#list('/subjects', { deleted: true, subjectPrefix }, isText))
    }
    const subjects = this.#included(lists.flat())
    const unnamed = subjects.find((subject) => !isSubjectName(subject))
    if (unnamed !== undefined) throw new RegistryError('refused', `no URL can name the subject '${unnamed}'`)
    await mapInWindows(subjects, (subject) => this.#readSubject(subject), CALLS_IN_FLIGHT)
    await this.#readHighestId(['', ...contexts, ...lists.flat().map((name) => contextOf(subjectIn(name, '')))])
    if (!withSettings) return this.#contents
    const shared = ['', ...(names === null ? [] : [GLOBAL_CONTEXT]), ...contexts, ...subjects.map(contextOf)]
    const all = this.#included([...shared, ...subjects, ...scopes, ...(await this.#possibleAliases())])
    await mapInWindows(all, (scope) => this.#readSettings(scope), CALLS_IN_FLIGHT)
    return this.#contents
  }

  #included(names: readonly string[]): string[] {
    const { excluded = [] } = this.#options
    return [...new Set(names.map((name) => subjectIn(name, '')))].filter((name) => !excluded.includes(name))
  }

  async #readSubject(subject: string): Promise<void> {
    const versions = (await this.#versionsOf(subject)) ?? (await this.#versionsBehindAlias(subject))
    if (versions.length === 0) this.#contents.warnings.push(`${subject} is listed, but shows no versions`)
    for (const one of versions) this.#contents.versions.push(one)
    this.#options.onProgress(this.#contents.versions.length)
  }

  /** null if the name leads to another subject, or to none. */
  async #versionsOf(subject: string): Promise<ListedVersion[] | null> {
    const path = pathOf('subjects', subject, 'versions')
    const numbers = await unlessAbsent(this.#list(path, { deleted: true }, isId), [404])
    if (numbers === null) return null
    // This list is read second, so that a version which is added in between does not count as deleted.
    const live = new Set(await unlessAbsent(this.#list(path, {}, isId), [404]))
    const versions: ListedVersion[] = []
    for (const number of numbers) {
      const one = versionIn(await this.#get(`${path}/${number}`, { deleted: true }), live, `${path}/${number}`)
      if (one.subject !== subject) return null
      versions.push(one)
    }
    return versions
  }

  /** An alias hides the versions that its subject had before, and records still carry their ids. */
  async #versionsBehindAlias(subject: string): Promise<ListedVersion[]> {
    const list = async (deleted: boolean) =>
      (await this.#schemas({ subjectPrefix: subject, deleted })).filter((one) => one['subject'] === subject)
    const all = await list(true)
    const live = new Set((await list(false)).map(({ version }) => version))
    return all.map((one) => versionIn(one, live, '/schemas'))
  }

  /** Each context counts its own ids, and tells the highest only beside one of its schemas. */
  async #readHighestId(contexts: readonly string[]): Promise<void> {
    const contents = this.#contents
    for (const { id } of contents.versions) contents.highestId = Math.max(contents.highestId, id)
    const untold = new Set(contexts.filter((context) => context !== GLOBAL_CONTEXT))
    for (const [context, { id }] of new Map(contents.versions.map((one) => [contextOf(one.subject), one]))) {
      const query = { fetchMaxId: true, subject: context || undefined }
      const { maxId } = Object(await unlessAbsent(this.#get(`/schemas/ids/${id}`, query)))
      if (!isId(maxId) || maxId < id) continue
      contents.highestId = Math.max(contents.highestId, maxId)
      untold.delete(context)
    }
    if (untold.size === 0) return
    contents.highestId = withIdGap(contents.highestId)
    contents.warnings.push(
      `the source does not tell its highest id, so new schemas get ids above ${contents.highestId}; if it has had ` +
        'higher ones, reserve them with PUT /import/highest-id and the body {"id": N}',
    )
  }

  /** An alias needs no versions, so the list of subjects lacks it. */
  async #possibleAliases(): Promise<string[]> {
    const latest = await this.#schemas({ subjectPrefix: ':*:', aliases: true, latestOnly: true })
    const referenced = this.#contents.versions.flatMap(({ subject, references }) =>
      references.map((one) => subjectIn(one.subject, contextOf(subject))),
    )
    return [...latest.flatMap(({ aliases }) => aliases), ...referenced].filter(isText).filter(isSubjectName)
  }

  async #readSettings(scope: string): Promise<void> {
    const read = (name: string) => unlessAbsent(this.#get(pathOf(name, scope || null), { defaultToGlobal: false }))
    const config = await read('config')
    if (isObject(config)) {
      const { compatibility, ...members } = config
      this.#contents.configs.set(scope, configIn({ compatibilityLevel: compatibility, ...members }))
    }
    const { mode } = Object(await read('mode'))
    if (isText(mode)) this.#contents.modes.set(scope, mode)
  }

  async #schemas(query: RegistryCall['query']): Promise<Members[]> {
    return (await unlessAbsent(this.#list('/schemas', { ...query, limit: SCHEMAS_PER_PAGE }, isObject))) ?? []
  }

  /** A registry may send less than all without saying so, or ignore the offset. A page with nothing new is the end. */
  async #list<Item>(path: string, query: RegistryCall['query'], isItem: (one: unknown) => one is Item) {
    const items = new Map<string, Item>()
    for (let offset = 0; ;) {
      const page = await this.#get(path, { ...query, offset: offset || undefined })
      if (!Array.isArray(page) || !page.every(isItem)) throw unexpected(path)
      const count = items.size
      for (const item of page) items.set(JSON.stringify(item), item)
      offset += page.length
      if (items.size > count) continue
      if (page.length > 0 && page.length % USUAL_LIST_LIMIT === 0) {
        this.#contents.warnings.push(`${path} lists exactly ${count} entries and has no pages, so it may be incomplete`)
      }
      return [...items.values()]
    }
  }

  async #get(path: string, query: RegistryCall['query']): Promise<unknown> {
    const body = await this.#client.call<unknown>('GET', path, { query })
    this.#size += JSON.stringify(body).length
    if (this.#size > MAX_TOTAL_SIZE) throw new RegistryError('refused', `it holds more than ${MAX_TOTAL_SIZE} bytes`)
    return body
  }
}

function versionIn(body: unknown, live: ReadonlySet<unknown>, path: string): ListedVersion {
  if (!isObject(body)) throw unexpected(path)
  const { subject, version, id, guid, schema } = body
  const [schemaType, references] = [body['schemaType'] || 'AVRO', body['references'] ?? []]
  if (!isText(subject) || !isId(version) || !isId(id) || !isText(schema) || !isText(schemaType)) throw unexpected(path)
  if (!Array.isArray(references) || !references.every(isReference)) throw unexpected(path)
  return {
    subject: subjectIn(subject, ''),
    version,
    id,
    guid: isText(guid) && /^[\da-f-]{36}$/i.test(guid) ? guid.toLowerCase() : undefined,
    schemaType,
    schema,
    references: references.map(({ name, subject, version }) => ({ name, subject, version })),
    metadata: unlessEmpty(body['metadata']),
    ruleSet: unlessEmpty(body['ruleSet']),
    deleted: !live.has(version),
  }
}
