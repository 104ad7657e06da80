// A schema that a client has sent for a subject: finds it among the versions, compares it with them, and plans its
// registration. A plan is repeated when another change gets in first, so the results of slow steps are remembered.

import type { TaskSchema } from '../../client/registry/schema-tasks.ts'
import {
  contentMembers,
  digestOf,
  guidOf,
  MAX_ID,
  type SchemaContent,
  type StoredVersion,
  schemaRecord,
} from '../../schemas/topic-records.ts'
import type { SubjectAccess } from './access.ts'
import { invalidSchema, notPermitted, RegistryError } from './errors.ts'
import { missingReference, type Parser, referencesOf, sourceOf } from './parser.ts'
import { checkWritable, configOf, modeOf } from './settings.ts'
import type { RegistryState, Version } from './state.ts'
import type { Planned } from './store.ts'

/** Comparisons end at the first version that brings their messages to this number. */
const MAX_PROBLEMS = 20

export interface Submission extends SchemaContent {
  readonly subject: string
  /** If false, the subject's config decides. */
  readonly normalize: boolean
  /** For an import. */
  readonly id?: number | undefined
  readonly version?: number | undefined
}

interface Parsed {
  readonly schema: TaskSchema
  /** With the text to store, and with a number for each reference to a latest version. */
  readonly content: SchemaContent
  readonly isNormalized: boolean
  readonly sameAs: Map<Version, boolean>
  /** By level and by the offset of the version's record. */
  readonly problems: Map<string, string[]>
}

const isSameJson = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)

export class Candidate {
  readonly #parser: Parser
  readonly #access: SubjectAccess
  readonly #given: Submission
  /** By all that the result depends on beside the submission. */
  readonly #parsed = new Map<string, Parsed>()

  constructor(parser: Parser, access: SubjectAccess, given: Submission) {
    this.#parser = parser
    this.#access = access
    this.#given = given
  }

  /** The latest version of the subject that has this schema. */
  async find(state: RegistryState, includesDeleted: boolean): Promise<Version | undefined> {
    const parsed = await this.#parse(state, true)
    const versions = state.versionsOf(this.#given.subject, includesDeleted).filter((one) => state.ownsId(one))
    const exact = versions.findLast((one) => one.schema === parsed.content.schema && hasSameParts(parsed.content, one))
    if (exact !== undefined) return exact
    for (const version of versions.reverse()) if (await this.#isSame(state, parsed, version)) return version
    return undefined
  }

  /** Why the subject's level does not allow the schema after `versions`, by default those that the level names. */
  async problems(state: RegistryState, versions?: readonly Version[]): Promise<string[]> {
    const { subject } = this.#given
    const parsed = await this.#parse(state, false)
    const level = configOf(state, subject).compatibilityLevel
    if (level === 'NONE') return []
    const earlier = versions ?? state.versionsOf(subject).slice(level.endsWith('_TRANSITIVE') ? 0 : -1)
    const problems: string[] = []
    for (const version of earlier.toReversed()) {
      const key = `${level} ${version.offset}`
      const found = parsed.problems.get(key) ?? (await this.#compare(state, parsed.schema, version, level))
      parsed.problems.set(key, found)
      if (problems.push(...found) >= MAX_PROBLEMS) break
    }
    return problems
  }

  async plan(state: RegistryState): Promise<Planned<StoredVersion>> {
    const { subject, id, version } = this.#given
    const mode = modeOf(state, subject)
    if (mode === 'IMPORT' && id !== undefined) return await this.#planImport(state, id)
    const existing = await this.find(state, false)
    if (existing !== undefined && (id ?? existing.id) === existing.id) {
      if ((version ?? existing.version) === existing.version) return { records: [], result: existing }
    }
    checkWritable(state, subject)
    if (id !== undefined) throw notPermitted(`Subject ${subject} is not in import mode`)
    if (mode === 'IMPORT') throw notPermitted(`Subject ${subject} is not in read-write mode`)
    const next = state.nextVersion(subject)
    if ((version ?? next) !== next) throw invalidSchema('Version is not one more than previous version')
    const problems = await this.problems(state)
    if (problems.length > 0) {
      const message = `Schema being registered is incompatible with an earlier schema for subject "${subject}"`
      throw new RegistryError('incompatible', `${message}, details: [${problems.join(' ')}]`)
    }
    const { content: own } = await this.#parse(state, false)
    const gone = own.references.find((one) => state.version(one.subject, one.version)?.deleted)
    if (gone !== undefined) throw missingReference(gone.subject, gone.version)
    // Rules can demand the encryption of fields, so a client that knows nothing of them must not drop them.
    const latest = state.versionsOf(subject).at(-1)
    const content = { ...own, metadata: own.metadata ?? latest?.metadata, ruleSet: own.ruleSet ?? latest?.ruleSet }
    const twin = state.withHash(digestOf(content)).find((one) => state.ownsId(one))
    // A soft-deleted version of this schema may be stored in another layout.
    const deletedTwin = twin === undefined ? await this.find(state, true) : undefined
    if (deletedTwin?.deleted && hasSameParts(content, deletedTwin))
      return planned(state, subject, next, deletedTwin.id, deletedTwin)
    return planned(state, subject, next, twin?.id ?? state.highestId + 1, content)
  }

  /** An import is not checked for compatibility. It never changes what an id or a version means. */
  async #planImport(state: RegistryState, id: number): Promise<Planned<StoredVersion>> {
    const { subject } = this.#given
    // Ids belong to all subjects, and a high one would use them up.
    this.#access.check('alterConfigs', null)
    const parsed = await this.#parse(state, true)
    const holder = state.schemaOf(id)
    if (holder !== undefined && !(await this.#isSame(state, parsed, holder))) {
      throw notPermitted(`Overwrite new schema with id ${id} is not permitted.`)
    }
    const withId = state.versionsOf(subject).findLast((one) => one.id === id)
    const version = this.#given.version ?? withId?.version ?? state.nextVersion(subject)
    const existing = state.version(subject, version)
    if (existing !== undefined && existing.id !== id) {
      throw notPermitted(`Version ${version} of subject ${subject} already has the id ${existing.id}.`)
    }
    if (existing?.deleted === false) return { records: [], result: existing }
    return planned(state, subject, version, id, holder ?? parsed.content)
  }

  async #parse(state: RegistryState, isLenient: boolean): Promise<Parsed> {
    const given = this.#given
    if (given.schema.trim() === '') throw invalidSchema('Empty schema')
    const references = given.references.map(({ name, subject, version: wanted }) => {
      const found = wanted === -1 ? state.versionsOf(subject).at(-1) : state.version(subject, wanted)
      if (found === undefined || !this.#access.showsAny(state, [found])) this.#access.check('describe', subject)
      if (found === undefined) throw missingReference(subject, wanted)
      return { name, subject, version: found.version }
    })
    const isNormalized = given.normalize || configOf(state, given.subject)['normalize'] === true
    if (isNormalized) references.sort(byName)
    const resolved = referencesOf(state, { ...given, references }).map(({ schema }) => [schema.version, schema.digest])
    const key = JSON.stringify([isLenient, isNormalized, resolved])
    const known = this.#parsed.get(key)
    if (known !== undefined) return known
    const schema = sourceOf(state, { ...given, references }, !isLenient)
    const text = await this.#parser.textOf(schema, isNormalized)
    const { schemaType, metadata, ruleSet } = given
    const content = { schemaType, schema: text, references, metadata, ruleSet }
    const parsed = { schema, content, isNormalized, sameAs: new Map(), problems: new Map() }
    this.#parsed.set(key, parsed)
    return parsed
  }

  /** Another registry may have stored the same schema in another layout. */
  async #isSame(state: RegistryState, parsed: Parsed, version: Version): Promise<boolean> {
    if (!hasSameParts(parsed.content, version)) return false
    if (version.schema === parsed.content.schema) return true
    let isSame = parsed.sameAs.get(version)
    try {
      isSame ??= (await this.#parser.storedTextOf(state, version, parsed.isNormalized)) === parsed.content.schema
    } catch (error) {
      // A stored schema that cannot be parsed differs from one that can.
      if (!(error instanceof RegistryError)) throw error
      isSame = false
    }
    parsed.sameAs.set(version, isSame)
    return isSame
  }

  async #compare(state: RegistryState, next: TaskSchema, stored: Version, level: string): Promise<string[]> {
    const name = `version ${stored.version}`
    let previous: TaskSchema
    try {
      previous = sourceOf(state, stored)
      await this.#parser.storedTextOf(state, stored, false)
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error
      return [`The stored ${name} cannot be compared; delete it, or set the level NONE. ${error.message}`]
    }
    const backward = level.startsWith('FORWARD') ? [] : await this.#parser.problems(next, previous)
    const forward = level.startsWith('BACKWARD') ? [] : await this.#parser.problems(previous, next)
    return [
      ...backward.map((problem) => `The new schema cannot read data of ${name}: ${problem}`),
      ...forward.map((problem) => `The schema of ${name} cannot read new data: ${problem}`),
    ]
  }
}

const byName = (a: { name: string }, b: { name: string }): number => Number(a.name > b.name) - Number(a.name < b.name)

/** Compares all but the text. A client that sends no metadata or rules matches any. */
function hasSameParts(content: SchemaContent, stored: Version): boolean {
  return (
    stored.schemaType === content.schemaType &&
    isSameJson(stored.references.toSorted(byName), content.references.toSorted(byName)) &&
    isSameJson(stored.metadata, content.metadata ?? stored.metadata) &&
    isSameJson(stored.ruleSet, content.ruleSet ?? stored.ruleSet)
  )
}

/** The result is the version that the record will make. */
function planned(state: RegistryState, subject: string, version: number, id: number, content: SchemaContent) {
  if (id > MAX_ID || version > MAX_ID) throw notPermitted(`The ids or the versions are used up; the last is ${MAX_ID}.`)
  const digest = digestOf(content)
  const usual = guidOf(content, digest)
  // The usual GUID is taken if the same text is a schema of another format.
  const isTaken = state.withHash(usual).some((other) => other.digest !== digest)
  const guid = state.schemaOf(id)?.guid ?? (isTaken ? digest : usual)
  const members = { subject, version, id, ...(guid !== usual && { guid }), ...contentMembers(content), deleted: false }
  const result = { ...content, subject, version, id, guid, digest, deleted: false }
  return { records: [schemaRecord(subject, version, members)], result }
}
