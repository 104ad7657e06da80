// What an operator can do with mirrors. The caller has checked Describe or Alter on the cluster, but not the
// arguments. An operation is a change in the catalog, which the supervisor then carries out, also after a crash.
//
// Every method rejects with MirrorError.

import { LoginError } from '../../client/connection/login-error.ts'
import { describeLogin, parseStoredLogin } from '../../client/connection/stored-login.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { Retries } from '../../client/retries.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import {
  type MirrorChanges,
  type MirrorCheck,
  MirrorError,
  type MirrorRequest,
  type MirrorSettings,
  type MirrorStatus,
} from '../../protocol/mirrors.ts'
import { ABSENT, type Change, put, remove } from '../coordinator/catalog/entries.ts'
import { isKafka } from '../metadata/features.ts'
import { type MirrorLink, mirrorLinks } from '../metadata/mirrored-topics.ts'
import type { Access } from '../security/acl/access.ts'
import { storeSecret } from '../security/encryption/stored-secrets.ts'
import { ReadMirrorStatus } from './calls.ts'
import type { MirrorContext } from './context.ts'
import { checkSource } from './control/check.ts'
import { ALL } from './control/promotion.ts'
import { followTopics } from './control/topics.ts'
import { type Definition, MIRROR_FORMAT, MIRRORS, PROMOTIONS, promotionKey } from './entries.ts'
import { currentImage, isUnpromoted, linkedTopics } from './links.ts'
import { isExpected, problemOf } from './problems.ts'
import {
  areIds,
  arePatterns,
  changedSettings,
  check,
  checkName,
  DEFAULT_SETTINGS,
  IDS_RULE,
  MAX_LISTED_TOPICS,
  matches,
  PATTERNS_RULE,
} from './settings.ts'
import { connect, readMetadata, Source, secretContext } from './source.ts'
import { describable, type FullCheck, type FullStatus, visibleCheck, visibleStatus } from './visibility.ts'

/** Each mirror has its own connections and fetch buffers on every broker. */
export const MAX_MIRRORS = 16
const DESCRIBE_TIMEOUT_MS = 10_000
const NEW = { format: MIRROR_FORMAT, isPaused: false, promotion: null, isPromoted: false, isDeleting: false }

export class MirrorOperations {
  readonly #context: MirrorContext

  constructor(context: MirrorContext) {
    this.#context = context
  }

  /** Changes nothing. `login` is a StoredLogin. */
  check(access: Access, given: MirrorChanges, login: unknown): Promise<MirrorCheck> {
    return this.#run(async () => {
      const settings = changedSettings(DEFAULT_SETTINGS, given)
      this.#admit(access, settings)
      return visibleCheck(access, await this.#check(null, settings, login))
    })
  }

  /** Resolves to the findings of the check, once the topics exist. */
  create(access: Access, name: string, given: MirrorChanges, login: unknown): Promise<MirrorCheck> {
    return this.#run(async () => {
      const { catalog, host } = this.#context
      checkName(name)
      const settings = changedSettings(DEFAULT_SETTINGS, given)
      this.#admit(access, settings)
      const exists = new MirrorError('exists', `the mirror ${name} exists already`)
      if (catalog.get(MIRRORS, name) !== undefined) throw exists
      if (catalog.list(MIRRORS).length >= MAX_MIRRORS) throw refused(`a cluster can have ${MAX_MIRRORS} mirrors`)
      const result = await this.#check(name, settings, login)
      refuseUseless(access, settings, result)
      const identity = { name, sourceClusterId: result.sourceClusterId, createdAtMs: host.clock.now() }
      const definition = { ...NEW, ...identity, settings, ...(await this.#stored(name, login)) }
      if (!(await catalog.write([put(MIRRORS, name, definition, ABSENT)]))) throw exists
      const findings = [...result.findings, ...(await this.#createTopics(definition))]
      return visibleCheck(access, { ...result, findings })
    })
  }

  /** New addresses need the login again, because the stored one must not be sent to whoever an operator names. */
  update(access: Access, name: string, changes: MirrorChanges, login?: unknown): Promise<void> {
    return this.#change(name, async (definition) => {
      const settings = changedSettings(definition.settings, changes)
      const known = new Set(definition.settings.groups)
      const groups = settings.groups.filter((id) => !known.has(id))
      if (groups.length > 0 && definition.isPromoted) {
        throw refused('a promoted mirror copies no further groups: set their offsets with milena groups reset')
      }
      // Whoever chooses the source chooses the quotas.
      this.#admit(access, login === undefined ? changes : settings)
      if (login === undefined) {
        check(`${settings.source}` === `${definition.settings.source}`, 'a new source address needs the login too')
        return { settings }
      }
      const { clusterId } = await this.#atSource(settings, login, (client) => readMetadata(client, []))
      if (clusterId !== definition.sourceClusterId) {
        throw refused(`that is cluster ${clusterId}, but the mirror copies ${definition.sourceClusterId}`)
      }
      return { settings, ...(await this.#stored(name, login)) }
    })
  }

  /** A promotion goes on while its mirror is paused. */
  setPaused(name: string, isPaused: boolean): Promise<void> {
    return this.#change(name, () => ({ isPaused }))
  }

  /**
   * Begins to promote the topics that match, or all for null, and resolves to their names. A topic that the caller may
   * not describe matches no pattern, and is not named.
   */
  async promote(access: Access, { name, topics: patterns, force: isForced, accept }: Required<MirrorRequest>) {
    const { catalog, host } = this.#context
    let names: string[] = []
    await this.#change(name, async (definition, changes) => {
      check(typeof isForced === 'boolean', 'force must be true or false')
      check(areIds(accept?.topics) && areIds(accept.groups), `the accepted topics and groups ${IDS_RULE}`)
      const topics = linkedTopics(await currentImage(this.#context), definition)
      const all = topics.map((topic) => topic.name)
      names = selectedNames(describable(access, 'topic', all), patterns)
      const requestId = patterns === null ? ALL : randomUuid(host.random)
      const isAccepting = accept.topics.length + accept.groups.length > 0
      const accepted = isAccepting ? { requestId, topics: accept.topics, groups: accept.groups } : undefined
      if (patterns === null) return { promotion: isForced ? 'forced' : (definition.promotion ?? 'planned'), accepted }
      if (isAccepting && definition.promotion === 'planned') {
        throw refused('all topics are being promoted together: accept the trouble for all, or withdraw that promotion')
      }
      for (const topic of topics.filter((one) => isUnpromoted(one) && names.includes(one.name))) {
        const key = promotionKey(name, topic.name)
        const { value, revision = ABSENT } = catalog.get(PROMOTIONS, key) ?? {}
        if (!value?.isForced) changes.push(put(PROMOTIONS, key, { requestId, isForced, aborted: [] }, revision))
      }
      return isAccepting ? { accepted } : {}
    })
    return names
  }

  /** Withdraws the planned promotions that have not ended. One that is in its last step may still end. */
  cancelPromotion(name: string): Promise<void> {
    return this.#change(name, async (definition, changes) => {
      for (const topic of linkedTopics(await currentImage(this.#context), definition).filter(isUnpromoted)) {
        const entry = this.#context.catalog.get(PROMOTIONS, promotionKey(name, topic.name))
        if (entry?.value.isForced === false) changes.push(remove(PROMOTIONS, entry.key, entry.revision))
      }
      return definition.promotion === 'planned' && !definition.isPromoted
        ? { promotion: null, accepted: undefined }
        : {}
    })
  }

  /** The topics stay. Those that are still mirrored are promoted by force, and the mirror is listed until they are. */
  async delete(name: string): Promise<void> {
    await this.#run(() => this.#adoptOrphans(name))
    await this.#change(name, () => ({ promotion: 'forced', isDeleting: true }))
  }

  describe(access: Access, name: string): Promise<MirrorStatus> {
    return this.#run(async () => {
      checkName(name)
      const status = await this.#status(name)
      if (status === null) throw this.#unknown(name)
      return visibleStatus(access, status)
    })
  }

  list(access: Access): Promise<MirrorStatus[]> {
    return this.#run(async () => {
      const names = this.#context.catalog.list(MIRRORS).map(({ key }) => key)
      const statuses = await Promise.all(names.sort().map((name) => this.#status(name)))
      return statuses.flatMap((status) => (status === null ? [] : visibleStatus(access, status)))
    })
  }

  async #run<Result>(operation: () => Promise<Result>): Promise<Result> {
    const { config, catalog, host } = this.#context
    // A tenant could make the brokers connect to any address in the operator's network.
    if (config.role.isInstanceBroker) throw refused('a dedicated instance cannot have mirrors')
    try {
      await catalog.sync()
      return await operation()
    } catch (error) {
      if (error instanceof MirrorError || !isExpected(error)) throw error
      throw new MirrorError(error instanceof LoginError ? 'invalid' : 'unavailable', problemOf(host.logger, error))
    }
  }

  /** `edit` returns the fields to change, and may add to the write. It runs again after a conflict. */
  #change(
    name: string,
    edit: (definition: Definition, changes: Change[]) => Partial<Definition> | Promise<Partial<Definition>>,
  ) {
    return this.#run(async () => {
      const { catalog, host } = this.#context
      const retries = new Retries(host)
      checkName(name)
      do {
        const entry = catalog.get(MIRRORS, name)
        if (entry === undefined) throw this.#unknown(name)
        const changes: Change[] = []
        const definition = { ...entry.value, ...(await edit(entry.value, changes)) }
        if (await catalog.write([put(MIRRORS, name, definition, entry.revision), ...changes])) return
      } while (await retries.wait())
      throw new MirrorError('unavailable', `others keep changing the mirror ${name}`)
    })
  }

  /**
   * A mirror works with the rights of a broker, so the caller needs the right to do the same by hand. For ACLs that is
   * Alter on the cluster, which every change needs.
   */
  #admit(access: Access, { copiesQuotas }: Partial<MirrorSettings>): void {
    if (copiesQuotas && !access.checkCluster('alterConfigs')) {
      throw new MirrorError('denied', 'copying quotas needs the right AlterConfigs on the cluster')
    }
  }

  async #check(name: string | null, settings: MirrorSettings, login: unknown): Promise<FullCheck> {
    const { brokers } = await currentImage(this.#context)
    const unable = [...brokers.values()].find(isKafka)
    if (unable !== undefined) throw refused(`broker ${unable.id} is Kafka, and cannot hold mirrored topics`)
    if (this.#context.controller.isKafka) throw refused("Apache Kafka's controllers cannot hold mirrored topics")
    return await this.#atSource(settings, login, (client) => checkSource(this.#context, client, name, settings))
  }

  async #atSource<Result>({ source }: MirrorSettings, login: unknown, use: (client: KafkaClient) => Promise<Result>) {
    const client = await connect(this.#context, source, parseStoredLogin(login))
    return await use(client).finally(() => client.close())
  }

  async #stored(name: string, given: unknown): Promise<Pick<Definition, 'secret' | 'login'>> {
    const login = parseStoredLogin(given)
    const secret = await storeSecret(this.#context, JSON.stringify(login), secretContext(name))
    return { secret, login: describeLogin(login) }
  }

  /** A consumer that came before its topic would create an ordinary one of that name. */
  async #createTopics(definition: Definition): Promise<MirrorCheck['findings']> {
    const source = new Source(this.#context, definition)
    try {
      return (await followTopics(this.#context, source)).failures
    } catch (error) {
      const message = `they will be created later: ${problemOf(this.#context.host.logger, error)}`
      return [{ level: 'warning', subject: 'topics', message }]
    } finally {
      source.close()
    }
  }

  /** Topics whose definition is lost would refuse writes for ever. They get one that has no source. */
  async #adoptOrphans(name: string): Promise<void> {
    const { catalog, host } = this.#context
    checkName(name)
    const link = this.#unpromotedLink(name)
    if (link === undefined || catalog.get(MIRRORS, name) !== undefined) return
    const identity = { name, sourceClusterId: link.sourceClusterId, createdAtMs: host.clock.now() }
    const definition = { ...NEW, ...identity, isPaused: true, settings: DEFAULT_SETTINGS, secret: '', login: 'none' }
    await catalog.write([put(MIRRORS, name, definition, ABSENT)])
  }

  #unpromotedLink(name: string): MirrorLink | undefined {
    const links = [...mirrorLinks(this.#context.metadata.image.configs).values()]
    return links.find(({ mirror, state }) => mirror === name && state !== 'promoted')
  }

  /** The creation of a topic may have reached the controller after the deletion of its mirror. */
  #unknown(name: string): MirrorError {
    const advice = this.#unpromotedLink(name)
      ? ', but it has left topics that take no writes: delete the mirror once more'
      : ''
    return new MirrorError('unknown', `there is no mirror ${name}${advice}`)
  }

  async #status(mirror: string): Promise<FullStatus | null> {
    const { catalog, privateCalls, host } = this.#context
    const retries = new Retries(host)
    do {
      if (catalog.get(MIRRORS, mirror) === undefined) return null
      const response = await privateCalls.toLeader(CATALOG_TOPIC, 0, ReadMirrorStatus, { mirror }, DESCRIBE_TIMEOUT_MS)
      if (response?.status) return JSON.parse(new TextDecoder().decode(response.status))
    } while (await retries.wait())
    throw new MirrorError('unavailable', "the catalog's leader, which supervises the mirrors, does not respond")
  }
}

const refused = (message: string) => new MirrorError('refused', message)

/** A mirror is created although some topics cannot move, unless the operator has named one of those, or none can. */
function refuseUseless(access: Access, { topics: patterns }: MirrorSettings, result: FullCheck): void {
  const { topics, findings } = result
  const named = new Set(patterns.map((name) => `topic ${name}`))
  const error = findings.find(({ level, subject }) => level === 'error' && (topics.length === 0 || named.has(subject)))
  if (error === undefined) return
  const { subject, message } = visibleCheck(access, { ...result, findings: [error] }).findings[0]!
  throw refused(`${subject}: ${message}`)
}

function selectedNames(all: string[], patterns: readonly string[] | null): string[] {
  if (patterns === null) return all
  check(arePatterns(patterns) && patterns.length > 0, `the topics ${PATTERNS_RULE}`)
  for (const pattern of patterns)
    check(
      all.some((name) => matches(pattern, name)),
      `the mirror has no topic ${pattern}`,
    )
  const names = all.filter((name) => patterns.some((pattern) => matches(pattern, name)))
  check(names.length <= MAX_LISTED_TOPICS, `promote all topics, or at most ${MAX_LISTED_TOPICS} at a time`)
  return names
}
