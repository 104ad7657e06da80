// The directory of `milena init`. Only its owner has access to any part of it.
//
//   cluster.json   the plan
//   keys/          ca.key, ca.pem and master.key, from which later nodes and certificates are made
//   admin/         ca.pem, password, client.properties, profiles.json
//   node-N/        server.properties, node.pem, ca.pem, master.key
//   etcd-N/        etcd.yaml, etcd.pem, ca.pem
//   replaced/      the certificates from before each renewal
//
// A key and its certificate share a file, so that no program can read the new one of the two with the old other.

import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Host } from '../../host/host.ts'
import { type Issued, newAuthority, newPeerCertificate } from '../../service/instances/certificates.ts'
import { UsageError } from '../arguments.ts'
import { profilesText } from '../connection/profile-file.ts'
import { readPemFile, readSmallFile } from '../text-file.ts'
import {
  etcdMembers,
  folderOf,
  type Place,
  type Plan,
  type PlannedNode,
  type Program,
  parsePlan,
  withNodes,
} from './plan.ts'
import { createFiles, type Files, replaceFile, writing } from './private-files.ts'
import {
  ADMIN,
  adminProfile,
  clientProperties,
  clusterProperties,
  etcdSettings,
  NODE_NAME,
  serverProperties,
} from './settings.ts'

export const PROFILES = 'admin/profiles.json'
export const PASSWORD = 'admin/password'
/** The lines that make a single node the first of a cluster. */
export const GROWTH = 'cluster.properties'
const PLAN = 'cluster.json'
const KEYS = { authorityKey: 'keys/ca.key', authority: 'keys/ca.pem', master: 'keys/master.key' }

export interface Folder {
  readonly program: Program
  readonly node: PlannedNode
}

interface Secrets {
  readonly authority: Issued
  readonly masterKeys: string
  readonly password: string
}

export interface Outcome {
  readonly plan: Plan
  /** Those that were written, or that got a new certificate. */
  readonly folders: readonly Folder[]
}

const foldersOf = (plan: Plan): Folder[] => [
  ...plan.nodes.map((node) => ({ program: 'node' as const, node })),
  ...etcdMembers(plan).map((node) => ({ program: 'etcd' as const, node })),
]
const nameOf = ({ program, node }: Folder): string => folderOf(program, node)
export const certificatePath = (folder: Folder): string => `${nameOf(folder)}/${folder.program}.pem`
const planText = (plan: Plan): string => `${JSON.stringify(plan, null, 2)}\n`

/** Methods reject with UsageError or CommandFailure. */
export class InitDirectory {
  readonly #host: Host
  readonly #root: string
  /** Of the certificates that are issued. */
  readonly #lifetimeMs: number

  constructor(host: Host, root: string, lifetimeMs: number) {
    this.#host = host
    this.#root = root
    this.#lifetimeMs = lifetimeMs
  }

  async create(plan: Plan): Promise<Outcome> {
    const root = this.#root
    if (existsSync(root) && writing(root, () => readdirSync(root)).length > 0) {
      throw new UsageError(
        `${root} is not empty, and nothing is overwritten; to change a cluster, use --add or --renew`,
      )
    }
    // The random name keeps the authorities of two clusters apart in one trust store.
    const authority = await newAuthority(this.#host, `Milena cluster ${randomBytes(4).toString('hex')}`)
    const password = randomBytes(16).toString('hex')
    const secrets = { authority, password, masterKeys: `${randomBytes(32).toString('base64')}\n` }
    const profile = adminProfile(plan, resolve(root, 'admin/ca.pem'), password)
    const folders = foldersOf(plan)
    createFiles(root, {
      '.gitignore': '*\n',
      [KEYS.authorityKey]: authority.key,
      [KEYS.authority]: authority.certificate,
      [KEYS.master]: secrets.masterKeys,
      'admin/ca.pem': authority.certificate,
      'admin/client.properties': clientProperties(plan, authority.certificate, password),
      [PASSWORD]: `${password}\n`,
      [PROFILES]: profilesText({ current: ADMIN, byName: new Map([[ADMIN, profile]]) }),
      ...(await this.#filesOf(plan, folders, secrets)),
      [PLAN]: planText(plan),
    })
    return { plan, folders }
  }

  async add(places: readonly Place[]): Promise<Outcome> {
    const before = this.#readPlan()
    const plan = withNodes(before, places)
    const known = foldersOf(before).map(nameOf)
    const folders = foldersOf(plan).filter((folder) => !known.includes(nameOf(folder)))
    const secrets = {
      authority: this.#readAuthority(),
      masterKeys: this.#read(KEYS.master),
      password: this.#read(PASSWORD).trim(),
    }
    if (!/^[\w.+/@-]{8,256}$/.test(secrets.password)) {
      throw new UsageError(`${join(this.#root, PASSWORD)} must have 8 to 256 letters, digits and _ . + / @ -`)
    }
    const files = await this.#filesOf(plan, folders, secrets)
    const first = plan.nodes[0]!
    if (before.nodes.length === 1) {
      files[`${folderOf('node', first)}/${GROWTH}`] = clusterProperties(this.#root, plan, first)
    }
    createFiles(this.#root, files)
    replaceFile(join(this.#root, PLAN), planText(plan))
    return { plan, folders }
  }

  async renew(): Promise<Outcome> {
    const plan = this.#readPlan()
    const authority = this.#readAuthority()
    const folders = foldersOf(plan)
    const issued = await Promise.all(folders.map((folder) => this.#issue(folder, authority)))
    const kept = `replaced/${new Date().toISOString().replaceAll(':', '')}`
    const present = folders.filter((folder) => existsSync(join(this.#root, certificatePath(folder))))
    const copies = present.map((folder) => [`${kept}/${nameOf(folder)}.pem`, this.#read(certificatePath(folder))])
    createFiles(this.#root, Object.fromEntries(copies))
    for (const [at, folder] of folders.entries()) replaceFile(join(this.#root, certificatePath(folder)), issued[at]!)
    return { plan, folders }
  }

  async #filesOf(plan: Plan, folders: readonly Folder[], secrets: Secrets): Promise<Files> {
    const { authority, masterKeys, password } = secrets
    const issued = await Promise.all(folders.map((folder) => this.#issue(folder, authority)))
    const files: Files = {}
    for (const [at, folder] of folders.entries()) {
      const name = nameOf(folder)
      files[certificatePath(folder)] = issued[at]!
      files[`${name}/ca.pem`] = authority.certificate
      if (folder.program === 'etcd') files[`${name}/etcd.yaml`] = etcdSettings(this.#root, plan, folder.node)
      else {
        files[`${name}/server.properties`] = serverProperties(this.#root, plan, folder.node, password)
        files[`${name}/master.key`] = masterKeys
      }
    }
    return files
  }

  async #issue({ program, node }: Folder, authority: Issued): Promise<string> {
    const peer = { name: program === 'node' ? NODE_NAME : 'milena-etcd', host: node.host, lifetimeMs: this.#lifetimeMs }
    const { key, certificate } = await newPeerCertificate(this.#host, authority, peer)
    return certificate + key
  }

  #read(name: string): string {
    return readSmallFile(join(this.#root, name)).toString()
  }

  #readPlan(): Plan {
    const path = join(this.#root, PLAN)
    if (!existsSync(path)) throw new UsageError(`${this.#root} has no ${PLAN}; name a directory of milena init`)
    return parsePlan(path, this.#read(PLAN))
  }

  #readAuthority(): Issued {
    const keyPath = join(this.#root, KEYS.authorityKey)
    const key = readPemFile(keyPath, 'private key')
    const certificate = readPemFile(join(this.#root, KEYS.authority), 'certificate')
    let problem = 'it is the key of another certificate'
    try {
      const parsed = createPrivateKey(key)
      if (parsed.asymmetricKeyType !== 'rsa') problem = 'it is not an RSA key'
      else if (new X509Certificate(certificate).checkPrivateKey(parsed)) return { key, certificate }
    } catch (error) {
      problem = (error as Error).message
    }
    throw new UsageError(`${keyPath} cannot sign for ${KEYS.authority}: ${problem}`)
  }
}
