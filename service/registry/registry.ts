// The schema registry as one caller sees it: each method applies the caller's ACLs, and each change is audited.
// The methods reject with RegistryError, or with CommonError for a denial and for an outage.

import type { AuditedResource, LocalClient, Outcome, Requester, ServicePort } from '../../broker/api/service-port.ts'
import type { SchemaWorker } from '../../client/registry/schema-worker.ts'
import type { Members, SettingKind, StoredSchema, StoredVersion } from '../../schemas/topic-records.ts'
import { ResourceError, ServiceError } from '../errors.ts'
import { SubjectAccess } from './access.ts'
import { Candidate, type Submission } from './candidate.ts'
import { planSubjectDeletion, planVersionDeletion } from './deletion.ts'
import { RegistryError, unknownSchema, unknownSubject, unknownVersion } from './errors.ts'
import { Parser, type Resolved, referencesOf } from './parser.ts'
import * as settings from './settings.ts'
import type { RegistryState, Version } from './state.ts'
import { type Plan, RegistryStore } from './store.ts'

/** What all callers of a node share. */
export interface RegistryParts {
  readonly services: ServicePort
  readonly store: RegistryStore
  readonly parser: Parser
}

export const createParts = (services: ServicePort, client: LocalClient, worker: SchemaWorker): RegistryParts => ({
  services,
  store: new RegistryStore(services, client),
  parser: new Parser(worker),
})

/** `confirm` throws if the caller's credentials have ended. */
export type RegistryCaller = Requester & { confirm?(): void }

export type VersionName = number | 'latest'

/** Which versions a list has: those in use, the soft-deleted ones too, or only those. */
export type Deleted = 'without' | 'with' | 'only'

const selects = (deleted: Deleted, isDeleted: boolean) => deleted === 'with' || isDeleted === (deleted === 'only')

export class Registry {
  readonly #parts: RegistryParts
  readonly #store: RegistryStore
  readonly #caller: RegistryCaller
  readonly #access: SubjectAccess

  constructor(parts: RegistryParts, caller: RegistryCaller) {
    this.#parts = parts
    this.#store = parts.store
    this.#caller = caller
    this.#access = new SubjectAccess(parts.services, caller)
  }

  /** Does no I/O; undefined if `schemaById` has to ask the partition's leader. */
  knownSchema(id: number): StoredSchema | undefined {
    const state = this.#store.recent
    return state !== null && this.#access.showsAny(state, state.withId(id)) ? state.schemaOf(id) : undefined
  }

  /** A schema that the caller may not see counts as unknown. */
  async schemaById(id: number): Promise<StoredSchema> {
    return this.knownSchema(id) ?? (await this.#store.read((state) => this.#schemaOf(state, id)))
  }

  async schemaByGuid(guid: string): Promise<StoredSchema> {
    const find = (state: RegistryState | null) => {
      const versions = state?.withHash(guid) ?? []
      return state !== null && this.#access.showsAny(state, versions) ? versions[0] : undefined
    }
    return find(this.#store.recent) ?? (await this.#store.read((state) => find(state) ?? fail(unknownSchema(guid))))
  }

  /** The versions that have this id. */
  usesOf(id: number, deleted: Deleted): Promise<StoredVersion[]> {
    return this.#store.read((state) => {
      this.#schemaOf(state, id)
      return state.withId(id).filter((one) => selects(deleted, one.deleted) && this.#access.shows(one.subject))
    })
  }

  highestId(): Promise<number> {
    return this.#store.read((state) => state.highestId)
  }

  /** For a schema that this registry has returned. */
  async referencesOf(schema: StoredSchema): Promise<Resolved[]> {
    if (schema.references.length === 0) return []
    return referencesOf(await this.#anyState(), schema)
  }

  /** For a schema that this registry has returned: a Protobuf schema as a base64 FileDescriptorProto. */
  async serialized(schema: StoredSchema): Promise<string> {
    if (schema.schemaType !== 'PROTOBUF') return schema.schema
    return await this.#parts.parser.serialized(await this.#anyState(), schema)
  }

  subjects(prefix = '', deleted: Deleted = 'without'): Promise<string[]> {
    return this.#store.read((state) =>
      this.#subjectsOf(state, prefix).filter((subject) => selects(deleted, state.versionsOf(subject).length === 0)),
    )
  }

  /** The versions of all subjects with this prefix. */
  schemas(prefix: string, includesDeleted: boolean, isLatestOnly: boolean): Promise<StoredVersion[]> {
    return this.#store.read((state) =>
      this.#subjectsOf(state, prefix).flatMap((subject) =>
        state.versionsOf(subject, includesDeleted).slice(isLatestOnly ? -1 : 0),
      ),
    )
  }

  versions(subject: string, deleted: Deleted): Promise<StoredVersion[]> {
    return this.#store.read((state) => {
      this.#access.check('describe', subject)
      return existingVersions(state, subject, deleted !== 'without').filter((one) => selects(deleted, one.deleted))
    })
  }

  version(subject: string, version: VersionName, includesDeleted = false): Promise<StoredVersion> {
    return this.#store.read((state) => this.#versionOf(state, subject, version, includesDeleted))
  }

  /** The latest version whose metadata has all these properties. */
  latestWith(
    subject: string,
    properties: readonly [string, string][],
    includesDeleted: boolean,
  ): Promise<StoredVersion> {
    const matches = ({ metadata }: StoredVersion) =>
      properties.every(([name, value]) => Object(metadata).properties?.[name] === value)
    return this.#store.read((state) => {
      this.#access.check('describe', subject)
      return existingVersions(state, subject, includesDeleted).findLast(matches) ?? fail(unknownSchema())
    })
  }

  /** The ids of the schemas that refer to a version. */
  referrers(subject: string, version: VersionName): Promise<number[]> {
    return this.#store.read((state) => {
      const referrers = state.referrersOf(this.#versionOf(state, subject, version, version !== 'latest'))
      const shown = referrers.filter((one) => !one.deleted && this.#access.shows(one.subject))
      return [...new Set(shown.map(({ id }) => id))].sort((a, b) => a - b)
    })
  }

  lookUp(given: Submission, includesDeleted: boolean): Promise<StoredVersion> {
    return this.#store.read(async (state) => {
      this.#access.check('describe', given.subject)
      existingVersions(state, given.subject, includesDeleted)
      return (await this.#candidate(given).find(state, includesDeleted)) ?? fail(unknownSchema())
    })
  }

  /** Why the schema could not follow this version or, without one, why it could not be registered. */
  problems(given: Submission, version?: VersionName): Promise<string[]> {
    return this.#store.read((state) => {
      this.#access.check('describe', given.subject)
      const candidate = this.#candidate(given)
      if (version === undefined) return candidate.problems(state)
      const versions = state.versionsOf(given.subject)
      if (version === 'latest') return candidate.problems(state, versions.slice(-1))
      const found = versions.find((one) => one.version === version) ?? fail(unknownVersion(version))
      return candidate.problems(state, [found])
    })
  }

  /** Adds no version if the subject has the schema. Producers ask for that at every start, also during an outage. */
  async register(given: Submission): Promise<StoredVersion> {
    const { subject, id, version } = given
    const authorize = () => this.#access.check('write', subject)
    const candidate = this.#candidate(given)
    authorize()
    if (id === undefined && version === undefined) {
      const existing = await this.#store.read((state) => candidate.find(state, false))
      if (existing !== undefined) return existing
    }
    // The audit record is written first, when the id that the schema gets is not certain. Its GUID is.
    const details = ({ guid, schemaType }: StoredVersion) => ({ guid, schemaType, ...(id !== undefined && { id }) })
    return await this.#change('RegisterSchema', subject, details, authorize, async (state) => {
      const planned = await candidate.plan(state)
      for (const record of planned.records) this.#store.checkRoom(state, record)
      return planned
    })
  }

  deleteVersion(subject: string, version: VersionName, permanent: boolean): Promise<number> {
    const authorize = () => this.#access.check('delete', subject)
    // A repeated plan keeps to the version that was the latest at first, which the audit record names.
    let wanted = version
    const plan: Plan<number> = (state) => {
      const planned = planVersionDeletion(state, subject, wanted, permanent)
      wanted = planned.result
      return planned
    }
    return this.#change('DeleteSchemaVersion', subject, (version) => ({ version, permanent }), authorize, plan)
  }

  deleteSubject(subject: string, permanent: boolean): Promise<number[]> {
    const authorize = () => this.#access.check('delete', subject)
    const plan: Plan<number[]> = (state) => planSubjectDeletion(state, subject, permanent)
    return this.#change('DeleteSubject', subject, () => ({ permanent }), authorize, plan)
  }

  /** A null subject stands for the whole registry, here and below. Every caller may read its settings. */
  config(subject: string | null, isInherited: boolean): Promise<Members> {
    return this.#store.read((state) => {
      if (subject !== null) this.#access.check('describe', subject)
      if (subject === null || isInherited) return settings.configOf(state, subject)
      const message = `Subject '${subject}' does not have subject-level compatibility configured`
      return settings.ownConfig(state, subject) ?? fail(new RegistryError('no-config', message))
    })
  }

  mode(subject: string | null, isInherited: boolean): Promise<settings.Mode> {
    return this.#store.read((state) => {
      if (subject !== null) this.#access.check('describe', subject)
      if (subject === null || isInherited) return settings.modeOf(state, subject)
      const message = `Subject '${subject}' does not have subject-level mode configured`
      return settings.ownMode(state, subject) ?? fail(new RegistryError('no-mode', message))
    })
  }

  setConfig(subject: string | null, change: settings.ConfigChange): Promise<void> {
    return this.#set('AlterSchemaConfig', subject, { ...change }, (state) =>
      settings.planConfig(state, subject, change),
    )
  }

  setMode(subject: string | null, mode: settings.Mode, isForced: boolean): Promise<void> {
    return this.#set('AlterSchemaMode', subject, { mode }, (state) => settings.planMode(state, subject, mode, isForced))
  }

  /** Resolves to what was set. */
  removeSetting(kind: SettingKind, subject: string | null): Promise<Members> {
    const api = kind === 'CONFIG' ? 'DeleteSchemaConfig' : 'DeleteSchemaMode'
    const authorize = () => this.#access.check('alterConfigs', subject)
    const plan: Plan<Members> = (state) => settings.planRemoval(state, kind, subject)
    return this.#change(api, subject, () => ({}), authorize, plan)
  }

  #set(api: string, subject: string | null, details: AuditedResource, plan: Plan<void>): Promise<void> {
    const authorize = () => this.#access.check('alterConfigs', subject)
    const planWithinLimit: Plan<void> = async (state) => {
      const planned = await plan(state)
      // A full registry can still be made writable, so that schemas can be deleted.
      const isNew = subject !== null && !state.setting('MODE', subject) && !state.setting('CONFIG', subject)
      if (isNew) for (const record of planned.records) this.#store.checkRoom(state, record)
      return planned
    }
    return this.#change(api, subject, () => details, authorize, planWithinLimit)
  }

  /** What changes nothing, or is refused by the first plan, takes no place in the queue of writes or the audit log. */
  async #change<Result>(
    api: string,
    subject: string | null,
    detailsOf: (result: Result) => AuditedResource,
    authorize: () => void,
    plan: Plan<Result>,
  ): Promise<Result> {
    const authorized: Plan<Result> = (state) => {
      this.#caller.confirm?.()
      authorize()
      return plan(state)
    }
    const first = await this.#store.preview(authorized)
    if (first.records.length === 0) return first.result
    const resource: AuditedResource = subject === null ? { type: 'registry' } : { type: 'subject', name: subject }
    const operation = { api, resources: [{ ...resource, ...detailsOf(first.result) }] }
    const run = async () => (await Promise.allSettled([this.#store.change(authorized)]))[0]
    const ended = await this.#parts.services.audit.operation(this.#caller, operation, run, outcomeOf)
    if (ended.status === 'rejected') throw ended.reason
    return ended.value
  }

  #candidate(given: Submission): Candidate {
    return new Candidate(this.#parts.parser, this.#access, given)
  }

  async #anyState(): Promise<RegistryState> {
    return this.#store.recent ?? (await this.#store.read((state) => state))
  }

  #schemaOf(state: RegistryState, id: number): Version {
    return this.#access.showsAny(state, state.withId(id)) ? state.schemaOf(id)! : fail(unknownSchema(id))
  }

  #subjectsOf(state: RegistryState, prefix: string): string[] {
    return state.subjects().filter((subject) => subject.startsWith(prefix) && this.#access.shows(subject))
  }

  #versionOf(state: RegistryState, subject: string, version: VersionName, includesDeleted: boolean): Version {
    const numbered = version === 'latest' ? undefined : state.version(subject, version)
    if (numbered === undefined || !this.#access.showsAny(state, [numbered])) this.#access.check('describe', subject)
    if (numbered !== undefined && (includesDeleted || !numbered.deleted)) return numbered
    const versions = existingVersions(state, subject, includesDeleted)
    return version === 'latest' ? versions.at(-1)! : fail(unknownVersion(version))
  }
}

function fail(error: RegistryError): never {
  throw error
}

function existingVersions(state: RegistryState, subject: string, includesDeleted: boolean): Version[] {
  const versions = state.versionsOf(subject, includesDeleted)
  return versions.length > 0 ? versions : fail(unknownSubject(subject))
}

function outcomeOf(ended: PromiseSettledResult<unknown>): Outcome {
  if (ended.status === 'fulfilled') return { outcome: 'success', errors: [] }
  const reason = ended.reason instanceof ResourceError ? String(ended.reason.reason) : null
  const isRefused = ended.reason instanceof ServiceError && reason !== 'timeout'
  return { outcome: isRefused ? 'failure' : 'unknown', errors: [{ reason }] }
}
