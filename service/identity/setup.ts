// Creates the signing key, the project `default` and the user `admin`, once per cluster; and resets that user, once
// for each value of milena.service.admin.reset. Each is one conditional write, which any node may attempt.
//
// A random password is on disk before its hash is in the catalog, so a crash cannot lose it:
//
//   write FILE.pending ─▶ catalog write ─▶ the admin's hash matches it? ─ yes ─▶ rename to FILE
//                                                                       └ no: another node won ─▶ remove

import { join } from 'node:path'
import type { ServicePort } from '../../broker/api/service-port.ts'
import { ABSENT, ANY_REVISION, type Change, put, remove } from '../../broker/coordinator/catalog/entries.ts'
import { readConfigFile } from '../../host/config-file.ts'
import { withFile } from '../../host/disk.ts'
import type { Passwords } from './passwords.ts'
import { newSigningKey, SETUP, SIGNING_KEY } from './signing-keys.ts'
import {
  ACCESS_KEYS,
  DOMAIN,
  NEW_USER,
  newId,
  PROJECT_NAMES,
  PROJECTS,
  USER_NAMES,
  USERS,
  type UserStore,
} from './user-store.ts'

const PASSWORD_FILE = 'milena-admin-password'
const ADMIN = 'admin'
export const DEFAULT_PROJECT = 'default'
/** 24 random bytes in hexadecimal, and a newline. */
const PASSWORD_LINE = /^[0-9a-f]{48}\n$/

export const mayBeGenerated = (password: string): boolean => PASSWORD_LINE.test(`${password}\n`)

const MAX_FILE_SIZE = 4096

export class Setup {
  readonly #services: ServicePort
  readonly #userStore: UserStore
  readonly #passwords: Passwords
  readonly #logDir: string
  readonly #path: string
  readonly #pendingPath: string

  constructor(services: ServicePort, userStore: UserStore, passwords: Passwords, logDir: string) {
    this.#services = services
    this.#userStore = userStore
    this.#passwords = passwords
    this.#logDir = logDir
    this.#path = join(logDir, PASSWORD_FILE)
    this.#pendingPath = `${this.#path}.pending`
  }

  /** Rejects with CatalogUnavailable, KeyUnavailable or DiskError; can be repeated. */
  async run(): Promise<void> {
    const { catalog, config } = this.#services
    const reset = config.get('milena.service.admin.reset')
    const markers = reset === null ? [SIGNING_KEY] : [SIGNING_KEY, `reset:${reset}`]
    const missing = () => markers.filter((key) => catalog.get(SETUP, key) === undefined)
    await catalog.sync()
    while (missing().length > 0) await this.#write(missing())
    await this.#settlePasswordFile()
  }

  /** The password that this node has written; null if the file is gone, or holds one that a person has chosen. */
  generatedPassword(): string | null {
    return this.#passwordIn(this.#path)
  }

  async #write(markers: readonly string[]): Promise<void> {
    const { catalog, config, host } = this.#services
    const passwordHash = await this.#passwords.hash(config.get('milena.service.admin.password') ?? this.#newPassword())
    const changes: Change[] = []
    for (const key of markers) {
      changes.push(put(SETUP, key, key === SIGNING_KEY ? await newSigningKey(this.#services) : '', ABSENT))
    }
    const isFirst = markers.includes(SIGNING_KEY)
    // A restore without a master key brings back the users and projects, but not the signing key.
    const projectId = isFirst && catalog.list(PROJECTS).length === 0 ? newId(host.random) : null
    if (projectId !== null) {
      changes.push(put(PROJECTS, projectId, { name: DEFAULT_PROJECT, description: '', isEnabled: true }, ABSENT))
      changes.push(put(PROJECT_NAMES, DEFAULT_PROJECT, projectId, ABSENT))
    }
    if (!(await catalog.write([...changes, ...this.#adminChanges(passwordHash, projectId)]))) return
    host.logger.info(`the REST user ${ADMIN} is ${isFirst ? 'created' : 'reset'}`)
  }

  #adminChanges(passwordHash: string, defaultProjectId: string | null): Change[] {
    const existing = this.#userStore.userNamed(ADMIN)
    const id = existing?.key ?? newId(this.#services.host.random)
    const before = existing?.value ?? { ...NEW_USER, name: ADMIN, defaultProjectId }
    const grants = [{ target: DOMAIN.id, role: 'admin' } as const]
    const admin = { ...before, isEnabled: true, passwordHash, tokenEpoch: before.tokenEpoch + 1, grants }
    const name = existing === undefined ? [put(USER_NAMES, ADMIN, id, ABSENT)] : []
    // Workers use these keys, and a lost password is no reason to stop them.
    const keys = this.#services.config.get('milena.service.admin.reset.keys') ? this.#userStore.accessKeysOf(id) : []
    const removals = keys.map(({ key }) => remove(ACCESS_KEYS, key, ANY_REVISION))
    return [put(USERS, id, admin, existing?.revision ?? ABSENT), ...name, ...removals]
  }

  /** An earlier attempt's password is kept, because its write may still take effect. */
  #newPassword(): string {
    const { disk } = this.#services.host
    const password = this.#passwordIn(this.#pendingPath) ?? this.#randomHex(24)
    withFile(disk, this.#pendingPath, 'write', (file) => {
      const line = Buffer.from(`${password}\n`)
      file.writeSync([line], 0)
      file.truncate(line.length)
      file.syncSync()
    })
    disk.syncDirectory(this.#logDir)
    return password
  }

  #passwordIn(path: string): string | null {
    const { disk } = this.#services.host
    const line = disk.exists(path) ? String(readConfigFile({ disk }, path, MAX_FILE_SIZE)) : ''
    return PASSWORD_LINE.test(line) ? line.trim() : null
  }

  async #settlePasswordFile(): Promise<void> {
    const { disk, logger } = this.#services.host
    if (disk.exists(this.#pendingPath)) {
      const password = this.#passwordIn(this.#pendingPath) ?? ''
      const hash = this.#userStore.userNamed(ADMIN)?.value.passwordHash ?? null
      const isInUse = await this.#passwords.withPermit(() => this.#passwords.matches(password, hash))
      if (isInUse) disk.rename(this.#pendingPath, this.#path)
      else disk.remove(this.#pendingPath)
      disk.syncDirectory(this.#logDir)
    }
    if (disk.exists(this.#path)) {
      logger.info(`the generated password of the REST user ${ADMIN} is in a file`, { path: this.#path })
    } else if (this.#services.config.get('milena.service.admin.password') === null) {
      const advice =
        'if it is lost, restart one node with milena.service.admin.reset set to a new value, such as the date'
      logger.info(`this node has no file with the password of the REST user ${ADMIN}; ${advice}`)
    }
  }

  #randomHex(size: number): string {
    return Buffer.from(this.#services.host.random.fill(new Uint8Array(size))).toString('hex')
  }
}
