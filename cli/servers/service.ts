// A node on its server: its files in /etc, its data, and its unit of systemd.
//
// Beside the folder's files a server has `.applied`, from which an interrupted command can go on. It holds the
// directory's revision, the entries of each file as it was left here, and the fallback of an unfinished restart.

import { SERVERS } from '../../broker/config/controllers.ts'
import { tryJson } from '../../protocol/json.ts'
import { UPGRADED_NOTICE } from '../../storage/directory/meta-properties.ts'
import { parseProperties } from '../../storage/java-properties.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { certificateOf, isIssuedBy } from '../init/authority.ts'
import type { InitDirectory } from '../init/directory.ts'
import { certificatesIn, changedKeys, type Entries, entriesOf, merge } from '../init/entries.ts'
import { KEYS, keysIn, MASTER_KEY } from '../init/master-keys.ts'
import { folderOf, type PlannedNode } from '../init/plan.ts'
import { namesEtcd, separateEtcdFailure } from '../init/separate-etcd.ts'
import { addressOf, CERTIFICATE, SETTINGS, STATE } from '../init/settings.ts'
import { shellWord } from '../output/escape.ts'
import { CURRENT, isEarlier, OLDEST_VERSION, type Swap, versionIn } from './release-directories.ts'
import { asUser, printing, type SshConnection } from './ssh.ts'
import { installUnit, isRunning, SHOW_STATE } from './unit.ts'

const APPLIED = '.applied'
export const RESTORE_KEYS = {
  enable: 'milena.remote.restore',
  nodes: 'milena.remote.restore.nodes',
  point: 'milena.remote.restore.point',
} as const
/** A node acts on these only when it starts without data. */
const FIRST_START_KEYS: readonly string[] = Object.values(RESTORE_KEYS)

const LOG_LINES = 12
const MAX_FALLBACK_AGE_S = 3600

const SET_UP = `id milena >/dev/null 2>&1 ||
    useradd --system --home-dir /var/lib/milena --shell /usr/sbin/nologin milena
  [ -d /etc/milena ] || mkdir -m 700 /etc/milena
  chown milena: /etc/milena`

interface Applied {
  readonly format: 1
  readonly revision: string
  readonly files: Record<string, Entries>
  readonly fallback?: Fallback | undefined
}

/** What a node ran with before a restart, until that restart is known to have succeeded. */
export interface Fallback {
  /** The time of the restart, by the server's clock. */
  readonly sinceS: number
  /** The content of the files that were replaced. */
  readonly files: Record<string, string>
  /** Of the release, if that was replaced. */
  readonly digest?: string
}

/** What a service needs of its job. */
interface JobPort {
  readonly directory: InitDirectory
  connectionTo(host: string): SshConnection
}

/** Its hint is the end of the node's log. */
export class NodeExit extends CommandFailure {}

/** Methods reject with CommandFailure. */
export class Service {
  readonly node: PlannedNode
  readonly connection: SshConnection
  /** The server's versions of the folder's files. */
  readonly held = new Map<string, string>()
  isRunning = false
  hasData = false
  /** It has data, or has noted a disk that is now missing. */
  wasUsed = false
  /** The next start switches to the release that is unpacked beside the node's own. */
  hasStagedRelease = false
  /** The operator has asked for a restart. */
  mustRestart = false
  readonly #directory: InitDirectory
  #applied: Applied | null = null
  #fallback: Fallback | undefined

  constructor(job: JobPort, node: PlannedNode) {
    this.#directory = job.directory
    this.connection = job.connectionTo(node.host)
    this.node = node
  }

  toString(): string {
    return `${folderOf(this.node)} on ${this.node.host}`
  }

  /** The folder's files, also those that the operator has added. */
  get wanted(): Map<string, string> {
    const { files } = this.#directory
    const names = files.list(folderOf(this.node)).filter((name) => /^\w[\w.-]*$/.test(name))
    return new Map(names.map((name) => [name, files.read(this.#pathOf(name)) ?? '']))
  }

  get staleNames(): string[] {
    return [...this.wanted].filter(([name, text]) => this.held.get(name) !== text).map(([name]) => name)
  }

  get needsRestart(): boolean {
    return this.mustRestart || this.hasStagedRelease || !this.staleNames.every((name) => this.isLive(name))
  }

  get fallback(): Fallback | undefined {
    return this.#fallback
  }

  get hasOldAddress(): boolean {
    const own = `//${addressOf(this.#directory.plan, this.node, 'nodes')}`
    const advertises = (files: Map<string, string>) =>
      parseProperties(files.get(SETTINGS) ?? '')['advertised.listeners']?.includes(own) === true
    return advertises(this.wanted) && !advertises(this.held)
  }

  /** As the server has them, or else as it will. */
  get settings(): Entries {
    return parseProperties(this.held.get(SETTINGS) ?? this.wanted.get(SETTINGS) ?? '')
  }

  get dataPaths(): string[] {
    return (this.settings['log.dirs'] ?? '').split(',').map((path) => path.trim())
  }

  /**
   * Whether the folder's version of a file takes effect without a restart. A node would also take another CA while it
   * runs, but only a restart proves that it has, and ends the connections that the old one had admitted.
   */
  isLive(name: string): boolean {
    const [held, wanted = ''] = [this.held.get(name), this.wanted.get(name)]
    if (name === MASTER_KEY) return true
    if (held === undefined) return false
    if (name === CERTIFICATE) {
      const [old, next] = [certificateOf(held), certificateOf(wanted)]
      return (['issuer', 'subject', 'subjectAltName'] as const).every((field) => old?.[field] === next?.[field])
    }
    const [old, next] = [entriesOf(name, held), entriesOf(name, wanted)]
    // A node among voters has their current list. A single node becomes a voter only by a restart.
    const staysAmongVoters = [old, next].every((entries) => entries[SERVERS]?.includes(','))
    return changedKeys(old, next).every(
      (key) => FIRST_START_KEYS.includes(key) || (key === SERVERS && staysAmongVoters),
    )
  }

  /** Reads the server, and fails if it belongs to another node or cluster, or is too old. */
  async inspect(): Promise<this> {
    const found = await this.run('if [ -d /etc/milena ] && id milena; then echo found; fi')
    if (found.includes('found')) await this.#readFiles()
    const paths = this.dataPaths.map(shellWord).join(' ')
    const facts = await this.run(`for path in ${paths}; do
        grep -s '^node.id=' "$path/meta.properties" || true
      done
      if grep -qs ' /' ${this.#knownDirs}; then echo used; fi
      echo "version=${versionIn(CURRENT)}"
      ${SHOW_STATE}`)
    const storedId = /^node\.id=(\d+)/m.exec(facts)?.[1]
    this.hasData = storedId !== undefined
    this.wasUsed = this.hasData || /^used$/m.test(facts)
    this.isRunning = isRunning(facts)
    this.#checkOwner(storedId)
    this.#checkAge(/^version=(.+)/m.exec(facts)?.[1])
    await this.#resumeFallback()
    return this
  }

  /** Merges the edits that were made on the server into the folder. Returns the names of their files. */
  takeEdits(): string[] {
    const { files, authority } = this.#directory
    return this.staleNames.filter((name) => {
      const [path, held] = [this.#pathOf(name), this.held.get(name)]
      if (held === undefined) return false
      if (name === MASTER_KEY) return this.#takeKeys(keysIn(`${name} of ${this}`, held))
      if (name === CERTIFICATE) {
        const certificate = certificateOf(held)
        if (certificate === null || isIssuedBy(certificate, authority.trusted)) return false
      }
      const own = files.read(path) ?? ''
      const base = this.#applied?.files[name] ?? this.#directory.firstEntries(path)
      const { text, conflicts } = merge(path, own, base, entriesOf(name, held))
      if (conflicts.length > 0) {
        const problem = `${path} and its copy on ${this.node.host} have different edits of ${conflicts.join(', ')}`
        throw new CommandFailure(problem, ExitCode.FAILED, 'Make them agree, or move the copy away.')
      }
      files.write(path, text)
      return text !== own
    })
  }

  /** For files that take effect without a restart. */
  write(files: ReadonlyMap<string, string>): Promise<void> {
    return this.#write(files, this.fallback)
  }

  dropFallback(): Promise<void> {
    return this.#write(new Map(), undefined)
  }

  /**
   * Only restarts.ts calls this. The files and the release change together while the node is stopped, in one script
   * that outlives an interrupted command and always ends with a start. A start that fails shows in `checkRunning`.
   */
  async stopAndStart(files: ReadonlyMap<string, string>, swap: Swap | null, fallback?: Fallback): Promise<void> {
    await installUnit(this.connection)
    const { prepare, commit, note } = await this.#replacement(files, fallback)
    const replaceFiles = this.#inFolder(commit)
    const script = `${this.#inFolder(`${prepare}\nmkdir -p ${STATE}`)}
      ${swap?.beforeStop ?? ''}
      systemctl enable --quiet milena
      trap 'systemctl reset-failed milena || true; systemctl start milena || true' EXIT
      systemctl stop milena
      ${swap?.whileStopped(replaceFiles) ?? replaceFiles}`
    await this.run(script, 'restarting milena')
    note()
    this.isRunning = true
    this.hasStagedRelease = false
    this.mustRestart = false
  }

  /** Stops the node for good, if it was set up. Its files and its data stay. */
  async disable(): Promise<void> {
    if (this.held.has(SETTINGS)) await this.run('systemctl disable --quiet --now milena')
    this.isRunning = false
  }

  async checkRunning(): Promise<void> {
    if (isRunning(await this.run(SHOW_STATE))) return
    const problem = `${this} has exited; correct that, and run the command again`
    throw new NodeExit(problem, ExitCode.FAILED, await this.log())
  }

  async log(): Promise<string> {
    return (await this.run(`${this.#journal} | tail -n ${LOG_LINES}`)).trim()
  }

  /** Whether the node has reported that it is ready, or upgraded, since the unfinished restart. */
  async hasServed(): Promise<boolean> {
    const lines = `-e '^milena [^ ]* serves ' -e ${shellWord(UPGRADED_NOTICE)}`
    return (await this.run(`${this.#journal} | grep -a -m 1 ${lines} || true`)) !== ''
  }

  /** Lets a node format those of its log directories that are empty. */
  async acceptEmptyDisks(): Promise<void> {
    if (!this.wasUsed || this.held.size === 0) return
    await this.#runInFolder(`file=${this.#knownDirs}
      [ -e "$file" ] || exit 0
      while read -r id path; do
        if [ "$id" = version ] || [ -e "$path/meta.properties" ]; then printf '%s %s\\n' "$id" "$path"; fi
      done < "$file" > "$file.new"
      sync "$file.new"; mv "$file.new" "$file"`)
  }

  run(script: string, activity?: string): Promise<string> {
    return this.connection.run(script, activity)
  }

  /** A command that runs `script`, but not as root, because the node's user could have put links into its folder. */
  #inFolder(script: string): string {
    return asUser('milena', `umask 077; cd /etc/milena\n${script}`)
  }

  #runInFolder(script: string): Promise<string> {
    return this.run(this.#inFolder(script))
  }

  async #write(files: ReadonlyMap<string, string>, fallback: Fallback | undefined): Promise<void> {
    const { isNeeded, prepare, commit, note } = await this.#replacement(files, fallback)
    if (isNeeded) await this.#runInFolder(`${prepare}\n${commit}`)
    note()
  }

  /**
   * `prepare` writes the files under other names, so a full disk changes nothing. `commit` replaces each atomically.
   * The one before it stays as `.NAME.old`, unless it holds master keys. `note` is called after both scripts have run.
   */
  async #replacement(files: ReadonlyMap<string, string>, fallback: Fallback | undefined) {
    if (this.#applied === null) await this.run(SET_UP)
    const changed = [...files].filter(([name, text]) => this.held.get(name) !== text)
    const noted = [...new Map([...this.held, ...changed])].filter(([name]) => name !== MASTER_KEY)
    const applied: Applied = {
      format: 1,
      revision: this.#directory.revisions.at(-1)!,
      files: Object.fromEntries(noted.map(([name, text]) => [name, entriesOf(name, text)]).sort()),
      fallback,
    }
    // The settings come last, so that they name no missing file after a power failure.
    const isSettings = ([name]: readonly string[]) => Number(name === SETTINGS)
    const written = [
      ...changed.toSorted((a, b) => isSettings(a) - isSettings(b)),
      [APPLIED, JSON.stringify(applied)] as const,
    ]
    const kept = changed.map(([name]) => name).filter((name) => name !== MASTER_KEY && this.held.has(name))
    return {
      isNeeded: changed.length > 0 || JSON.stringify(applied) !== JSON.stringify(this.#applied),
      prepare: [
        ...kept.map((name) => `cp ${name} .${name}.old`),
        ...written.map(([name, text]) => `${printing(text)} > .${name}.new; sync .${name}.new`),
      ].join('\n'),
      commit: [...written.map(([name]) => `mv -f .${name}.new ${name}`), 'sync .'].join('\n'),
      note: () => {
        for (const [name, text] of changed) this.held.set(name, text)
        this.#applied = applied
        this.#fallback = fallback
      },
    }
  }

  async #readFiles(): Promise<void> {
    const names = new Set([...this.wanted.keys(), SETTINGS, 'ca.pem', APPLIED])
    const printed = await this.#runInFolder(`for name in ${[...names].join(' ')}; do
        if [ -e $name ]; then printf 'file %s ' $name; base64 -w0 $name; echo; fi
      done`)
    for (const [, name = '', content = ''] of printed.matchAll(/^file (\S+) (\S*)$/gm)) {
      const text = Buffer.from(content, 'base64').toString('latin1')
      if (name === APPLIED) this.#applied = tryJson(text) ?? {}
      else this.held.set(name, text)
    }
  }

  /**
   * Takes over the fallback of an interrupted command, unless that restart may have succeeded. The journal can prove
   * the opposite only if it is complete, which it may not be after a boot or a long time.
   */
  async #resumeFallback(): Promise<void> {
    this.#fallback = undefined
    const stored = this.#applied?.fallback
    if (!stored) return
    const [nowS = 0, uptimeS = 0] = (await this.run('date +%s; cat /proc/uptime')).split(/\s/).map(Number)
    // The node's user can write `.applied`, so only a number and the folder's own names may reach a shell.
    const sinceS = Number(stored.sinceS)
    const isRecent = sinceS <= nowS && nowS - sinceS < Math.min(uptimeS, MAX_FALLBACK_AGE_S)
    if (!isRecent) return
    const { wanted } = this
    const files = Object.entries(stored.files ?? {}).filter(([name]) => wanted.has(name) && name !== MASTER_KEY)
    this.#fallback = { ...stored, sinceS, files: Object.fromEntries(files) }
    if (await this.hasServed()) this.#fallback = undefined
  }

  #checkOwner(storedId: string | undefined): void {
    const { root, revisions, authority } = this.#directory
    const { host, id } = this.node
    const other = [this.settings['node.id'], storedId].find((one) => one !== undefined && one.trim() !== String(id))
    if (other !== undefined)
      throw new CommandFailure(`${host} has the files or data of node-${other}, not of node-${id}`)
    if (this.#applied === null) {
      const held = certificatesIn(this.held.get('ca.pem') ?? '')
      if (held.length === 0 || held.some((pem) => authority.trusted.includes(pem))) return
      throw new CommandFailure(`${this} trusts no CA of ${root}, so it seems to belong to another cluster`)
    }
    if (this.#applied.format === 1 && revisions.includes(this.#applied.revision)) return
    const note = `/etc/milena/${APPLIED}`
    const hint = `Use that directory. If it is lost, check ${root}/cluster.json, and delete ${note} on the server.`
    throw new CommandFailure(`${this} is from a newer copy of ${root}, or from another cluster`, ExitCode.FAILED, hint)
  }

  #checkAge(version: string | undefined): void {
    const { root } = this.#directory
    if (namesEtcd(this.settings)) throw separateEtcdFailure(root, `${this} has milena.etcd.endpoints`)
    if (version === undefined || !isEarlier(version, OLDEST_VERSION)) return
    const hint = `With the milena of release ${OLDEST_VERSION}, first run milena servers install ${root} ARCHIVE`
    const problem = `${this} has release ${version}, but only servers of ${OLDEST_VERSION} or later can be managed`
    throw new CommandFailure(problem, ExitCode.FAILED, hint)
  }

  #takeKeys(keys: readonly string[]): boolean {
    const { masterKeys } = this.#directory
    const unknown = masterKeys.unknown(keys)
    // A rotation that was made on the servers is not undone.
    const first = unknown.filter((key) => key === keys[0])
    masterKeys.write(KEYS, [...first, ...masterKeys.current, ...unknown])
    return unknown.length > 0
  }

  /** A command that prints the node's log since the unfinished restart, or else its end. */
  get #journal(): string {
    const range = this.#fallback === undefined ? `-n ${LOG_LINES}` : `--since @${this.#fallback.sinceS}`
    return `journalctl --no-pager -o cat -u milena ${range}`
  }

  get #knownDirs(): string {
    return shellWord(this.settings['milena.known.dirs.file']?.trim() ?? '')
  }

  #pathOf(name: string): string {
    return `${folderOf(this.node)}/${name}`
  }
}
