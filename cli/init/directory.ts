// The directory of `milena init`. Only its owner has access to any part of it.
//
//   cluster.json   the plan
//   keys/          the CA and the master keys
//   rendered.json  the entries that were last rendered, which tells them from the operator's edits
//   admin/         ca.pem, password, client.properties, profiles.json
//   node-N/        server.properties, node.pem, ca.pem, master.key, state/
//   replaced/      every file that was replaced or removed
//
// The plan and keys/ describe the cluster. A job changes only those and calls `save`, which renders all folders from
// them, and merges the difference from the last rendering into the files.

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { ALWAYS_ON } from '../../broker/config/tables/removed.ts'
import type { DiskLock } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { namesHost } from '../../host/server-names.ts'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'
import { Authority, certificateOf, isIssuedBy } from './authority.ts'
import { changedKeys, type Entries, entriesOf, merge } from './entries.ts'
import { KEYS, MASTER_KEY, MasterKeys } from './master-keys.ts'
import { folderOf, PLAN, type Plan, type PlannedNode, parsePlan, planText } from './plan.ts'
import { accessing, JOURNAL, PrivateFiles, utf8Bytes } from './private-files.ts'
import { separateEtcdFailure, signOfEtcd } from './separate-etcd.ts'
import {
  CERTIFICATE,
  NODE_NAME,
  PASSWORD,
  PASSWORD_ENTRIES,
  SETTINGS,
  STATE_NOTE,
  settingsFiles,
  settingsPath,
  withoutController,
} from './settings.ts'

export const DAY_MS = 86_400_000
/** Some clients refuse a server's certificate that is valid for much longer, even from a private authority. */
export const DEFAULT_DAYS = 730
const RENDERED = 'rendered.json'
const LOCK = '.lock'
/** A server that has missed more changes counts as one of another directory. */
const MAX_REVISIONS = 1000

interface Rendered {
  readonly format: 1
  /** A random id for each change, the latest last. Servers note it, so that an outdated copy cannot set them back. */
  revisions: string[]
  /** By path: the entries with which a file began, and those of its last rendering. */
  readonly files: Record<string, { readonly first: Entries; readonly last: Entries }>
}

/** Holds the directory's lock until `close`. Methods reject with UsageError or CommandFailure. */
export class InitDirectory {
  plan: Plan
  /** Of the certificates that are issued. */
  lifetimeMs = DEFAULT_DAYS * DAY_MS
  readonly files: PrivateFiles
  readonly masterKeys: MasterKeys
  readonly authority: Authority
  /** What the operator should know of the renderings so far. */
  readonly warnings = new Set<string>()
  readonly #lock: DiskLock
  readonly #rendered: Rendered

  /** The files are written by `save`. */
  static async create(host: Host, root: string, plan: Plan): Promise<InitDirectory> {
    if (existsSync(root) && accessing(root, () => readdirSync(root)).some((name) => name !== LOCK)) {
      const advice = 'to change a cluster, use --add, --renew or --refresh'
      throw new UsageError(`${root} is not empty, and nothing is overwritten; ${advice}`)
    }
    accessing(root, () => mkdirSync(root, { recursive: true, mode: 0o700 }))
    const directory = new InitDirectory(host, root, plan)
    directory.files.write('.gitignore', '*\n')
    directory.files.write(PASSWORD, `${randomBytes(16).toString('hex')}\n`)
    directory.masterKeys.rotate()
    await directory.authority.create()
    return directory
  }

  static open(host: Host, root: string): InitDirectory {
    if (![PLAN, JOURNAL].some((name) => existsSync(join(root, name)))) {
      throw new UsageError(`${root} has no ${PLAN}; name a directory of milena init`)
    }
    const directory = new InitDirectory(host, root, null)
    const sign = signOfEtcd(directory.files, directory.plan)
    if (sign === null) return directory
    directory.close()
    throw separateEtcdFailure(root, sign)
  }

  private constructor(host: Host, root: string, plan: Plan | null) {
    this.#lock = accessing(root, () => host.disk.lock(join(root, LOCK)))
    this.files = new PrivateFiles(host.disk, root)
    this.masterKeys = new MasterKeys(this.files)
    this.authority = new Authority(host, this.files)
    this.plan = plan ?? parsePlan(join(root, PLAN), Buffer.from(this.files.read(PLAN) ?? '', 'latin1').toString())
    const stored = this.files.read(RENDERED)
    this.#rendered = stored === null ? { format: 1, revisions: [], files: {} } : tryJson(stored)
    if (this.#rendered?.format !== 1) {
      throw new UsageError(`${join(root, RENDERED)} is damaged, or was written by a later release`)
    }
    if (stored === null && plan === null) this.#adopt()
    // A node of release 0.8 is not safe without these, so they count as the operator's edits, and stay.
    for (const { last } of Object.values(this.#rendered.files)) for (const key of ALWAYS_ON) delete last[key]
  }

  close(): void {
    this.#lock.release()
  }

  get root(): string {
    return this.files.root
  }

  get revisions(): readonly string[] {
    return this.#rendered.revisions
  }

  firstEntries(path: string): Entries {
    return this.#rendered.files[path]?.first ?? {}
  }

  /** Renders the folders and writes all changes. Resolves to the paths that have changed. */
  async save({ renews = false } = {}): Promise<string[]> {
    await this.render({ renews })
    const changed = this.files.unsaved
    const { revisions } = this
    if (changed.length > 0 || revisions.length === 0) {
      this.#rendered.revisions = [...revisions, randomBytes(8).toString('hex')].slice(-MAX_REVISIONS)
    }
    this.files.write(RENDERED, JSON.stringify(this.#rendered))
    this.files.save()
    return changed
  }

  /** Brings the folders up to date in memory. */
  async render({ renews = false } = {}): Promise<void> {
    this.files.write(PLAN, utf8Bytes(planText(this.plan)))
    const sharedEdits = this.#sharedEdits()
    for (const [path, text] of this.#settings()) {
      if (this.files.read(path) === null) this.#create(path, text, sharedEdits)
      else this.#update(path, entriesOf(path, text))
    }
    this.#renderMasterKeys()
    await Promise.all(this.plan.nodes.map((node) => this.#renderCertificate(node, renews)))
  }

  #settings(): [path: string, text: string][] {
    const files = settingsFiles(this.root, this.plan, this.authority.trusted, this.#password ?? '')
    return Object.entries(files).map(([path, text]) => [path, utf8Bytes(text)])
  }

  get #password(): string | undefined {
    return /^[\w.+/@-]{8,256}$/.exec(this.files.read(PASSWORD)?.trim() ?? '')?.[0]
  }

  /** Releases up to 0.4 kept no record, but wrote what their plan still renders, except for the controller. */
  #adopt(): void {
    for (const [path, text] of this.#settings()) {
      const own = entriesOf(path, this.files.read(path) ?? text)
      const last = entriesOf(path, own['controller.listener.names'] ? text : withoutController(text))
      // They left added nodes out of the administrator's addresses.
      for (const key of ['bootstrap', 'bootstrap.servers']) {
        if (last[key]?.startsWith(`${own[key]},`)) last[key] = own[key]
      }
      // They had the operator append some lines. Those that only a server got must not count as deleted here.
      const first = Object.fromEntries(Object.entries(last).filter(([key]) => own[key] !== undefined))
      this.#rendered.files[path] = { first, last }
    }
  }

  #create(path: string, text: string, sharedEdits: Entries): void {
    const entries = entriesOf(path, text)
    if (this.#password === undefined && PASSWORD_ENTRIES.some((key) => key in entries)) {
      throw new UsageError(`${join(this.root, PASSWORD)} must have 8 to 256 letters, digits and _ . + / @ -`)
    }
    this.#rendered.files[path] = { first: this.#rendered.files[path]?.first ?? entries, last: entries }
    const [folder, name] = path.split('/')
    const isNode = name === SETTINGS
    this.files.write(path, isNode ? merge(path, text, entries, { ...entries, ...sharedEdits }).text : text)
    if (isNode) this.files.write(`${folder}/${STATE_NOTE.name}`, STATE_NOTE.text)
  }

  #update(path: string, next: Entries): void {
    const { first, last } = this.#rendered.files[path] ?? { first: {}, last: next }
    // The password is for the first start. Later ones are the operator's.
    for (const key of PASSWORD_ENTRIES) next[key] = last[key]
    const { text, conflicts } = merge(path, this.files.read(path)!, last, next)
    for (const key of conflicts) {
      const wanted = /^[^\n]{1,500}$/.test(next[key] ?? '') ? `, which should become ${next[key]}` : ''
      this.warnings.add(`${join(this.root, path)} may be stale: it keeps your edit of ${key}${wanted}`)
      // The change stays due, so every later rendering names the file again.
      next[key] = last[key]
    }
    this.files.write(path, text)
    this.#rendered.files[path] = { first, last: next }
  }

  /** The properties that the operator has given to every node. A single node's may be meant for it alone. */
  #sharedEdits(): Entries {
    const edits = this.plan.nodes.flatMap((node) => {
      const path = settingsPath(node)
      const [text, last] = [this.files.read(path), this.#rendered.files[path]?.last]
      if (text === null || last === undefined) return []
      const own = entriesOf(path, text)
      return [new Map(changedKeys(last, own).map((key) => [key, own[key]]))]
    })
    const isShared = ([key, value]: [string, string | undefined]) =>
      (edits.length > 1 || ALWAYS_ON.includes(key)) &&
      value !== undefined &&
      edits.every((one) => one.get(key) === value)
    return Object.fromEntries([...(edits[0] ?? [])].filter(isShared))
  }

  #renderMasterKeys(): void {
    const { masterKeys } = this
    const paths = this.plan.nodes.map((node) => `${folderOf(node)}/${MASTER_KEY}`)
    for (const path of paths) {
      const unknown = masterKeys.unknown(masterKeys.read(path))
      if (unknown.length === 0) continue
      this.warnings.add(`${join(this.root, path)} has a key that ${KEYS} lacks; it is kept as an old key of all nodes`)
      masterKeys.write(KEYS, [...masterKeys.current, ...unknown])
    }
    if (masterKeys.current.length === 0) this.warnings.add(`${join(this.root, KEYS)} is missing, or has no key`)
    else for (const path of paths) masterKeys.write(path, masterKeys.current)
  }

  async #renderCertificate(node: PlannedNode, renews: boolean): Promise<void> {
    const { authority } = this
    const path = `${folderOf(node)}/${CERTIFICATE}`
    const present = renews ? null : certificateOf(this.files.read(path))
    if (present !== null && !isIssuedBy(present, authority.trusted)) {
      this.warnings.add(`${join(this.root, path)} may be stale: it is from another CA, so only --renew replaces it`)
    } else if (present === null || !isIssuedBy(present, authority.certificate) || !namesHost(present, node.host)) {
      this.files.write(path, await authority.issue(NODE_NAME, node.host, this.lifetimeMs))
    }
  }
}
