// A node or a member of etcd on its server: its files in /etc, its data, and its unit of systemd.
//
// Beside the folder's files a server has `.applied`, from which an interrupted command can go on. It holds the
// directory's revision, the entries of each file as it was left here, and the fallback of an unfinished restart.

import { SERVERS } from '../../broker/config/controllers.ts'
import { tryJson } from '../../protocol/json.ts'
import { parseProperties } from '../../storage/java-properties.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { certificateOf, isIssuedBy } from '../init/authority.ts'
import { GROWTH, UPGRADE } from '../init/changes.ts'
import type { InitDirectory } from '../init/directory.ts'
import { certificatesIn, changedKeys, type Entries, entriesOf, merge } from '../init/entries.ts'
import { KEYS, keysIn, MASTER_KEY } from '../init/master-keys.ts'
import { type Folder, nameOf, type PlannedNode, PROGRAMS, type Program } from '../init/plan.ts'
import { addressOf, certificatesOf, STATE } from '../init/settings.ts'
import { shellWord } from '../output/escape.ts'
import type { Swap } from './release-directories.ts'
import { asUser, printing, type SshConnection } from './ssh.ts'
import { installUnit, isRunning, showState } from './unit.ts'

const APPLIED = '.applied'
/** An interrupted command of 0.5 leaves this file if the running program may not have read the others. */
const RESTART_NEEDED = '.restart-needed'
export const RESTORE_KEYS = {
  enable: 'milena.remote.restore',
  nodes: 'milena.remote.restore.nodes',
  point: 'milena.remote.restore.point',
} as const
/** A member or a node acts on these only when it starts without data. */
const FIRST_START_KEYS = ['initial-cluster', 'initial-cluster-state', ...Object.values(RESTORE_KEYS)]

const LOG_LINES = 12
const MAX_FALLBACK_AGE_S = 3600

const setUp = (name: string) => `id ${name} >/dev/null 2>&1 ||
    useradd --system --home-dir /var/lib/${name} --shell /usr/sbin/nologin ${name}
  [ -d /etc/${name} ] || mkdir -m 700 /etc/${name}
  chown ${name}: /etc/${name}`

const SET_UP = {
  node: setUp('milena'),
  // The unit of Debian's package learns of the settings from this variable.
  etcd: `${setUp('etcd')}
    grep -qs ^ETCD_CONFIG_FILE= /etc/default/etcd ||
      echo '\nETCD_CONFIG_FILE=/etc/etcd/etcd.yaml' >> /etc/default/etcd`,
}

interface Applied {
  readonly format: 1
  readonly revision: string
  readonly files: Record<string, Entries>
  readonly fallback?: Fallback | undefined
}

/** What a program ran with before a restart, until that restart is known to have succeeded. */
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

/** Its hint is the end of the program's log. */
export class ProgramExit extends CommandFailure {}

/** Methods reject with CommandFailure. */
export class Service implements Folder {
  readonly program: Program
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
  /** For a member: its server has no program of that name. */
  lacksEtcd = false
  /** For a member: the path of the program that its next start switches to. */
  stagedEtcd: string | null = null
  /** The operator has asked for a restart. */
  mustRestart = false
  readonly #directory: InitDirectory
  readonly #unit: string
  #applied: Applied | null = null
  #fallback: Fallback | undefined
  #isMarkedForRestart = false

  constructor(job: JobPort, { program, node }: Folder) {
    this.#directory = job.directory
    this.connection = job.connectionTo(node.host)
    this.program = program
    this.node = node
    this.#unit = PROGRAMS[program].service
  }

  toString(): string {
    return `${nameOf(this)} on ${this.node.host}`
  }

  /** The folder's files, also those that the operator has added. */
  get wanted(): Map<string, string> {
    const { files } = this.#directory
    const names = files.list(nameOf(this)).filter((name) => /^\w[\w.-]*$/.test(name))
    const copied = names.filter((name) => name !== GROWTH && name !== UPGRADE)
    return new Map(copied.map((name) => [name, files.read(this.#pathOf(name)) ?? '']))
  }

  get staleNames(): string[] {
    return [...this.wanted].filter(([name, text]) => this.held.get(name) !== text).map(([name]) => name)
  }

  get needsRestart(): boolean {
    if (this.mustRestart || this.#isMarkedForRestart || this.hasStagedRelease || this.stagedEtcd !== null) return true
    return !this.staleNames.every((name) => this.isLive(name))
  }

  get fallback(): Fallback | undefined {
    return this.#fallback
  }

  /** For a node. After an interrupted restart, the server's files no longer show what it runs with. */
  get mayHaveOldAddress(): boolean {
    const own = `//${addressOf(this.#directory.plan, this.node, 'nodes')}`
    const advertises = (files: Map<string, string>) =>
      parseProperties(files.get(PROGRAMS.node.settings) ?? '')['advertised.listeners']?.includes(own) === true
    return this.#isMarkedForRestart || (advertises(this.wanted) && !advertises(this.held))
  }

  /** As the server has them, or else as it will. */
  get settings(): Entries {
    const name = PROGRAMS[this.program].settings
    const text = this.held.get(name) ?? this.wanted.get(name) ?? ''
    return this.program === 'node' ? parseProperties(text) : entriesOf(name, text)
  }

  get dataPaths(): string[] {
    const { 'log.dirs': logDirs = '', 'data-dir': dataDir = '', 'wal-dir': walDir } = this.settings
    if (this.program === 'node') return logDirs.split(',').map((path) => path.trim())
    const unquoted = (value: string) => value.replace(/\s+#.*/, '').replace(/^(["'])(.*)\1$/, '$2')
    return [walDir === undefined ? `${unquoted(dataDir)}/member/wal` : unquoted(walDir)]
  }

  /**
   * Whether the folder's version of a file takes effect without a restart. A node would also take another CA while it
   * runs, but only a restart proves that it has, and ends the connections that the old one had admitted.
   */
  isLive(name: string): boolean {
    const [held, wanted = ''] = [this.held.get(name), this.wanted.get(name)]
    if (name === MASTER_KEY) return true
    if (held === undefined) return false
    if (certificatesOf(this.#directory.plan, this).includes(name)) {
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

  /** Reads the server, and fails if it belongs to another node or cluster. */
  async inspect(): Promise<this> {
    if (this.program === 'etcd') this.lacksEtcd = (await this.run('command -v etcd || true')) === ''
    const found = await this.run(`if [ -d /etc/${this.#unit} ] && id ${this.#unit}; then echo found; fi`)
    if (found.includes('found')) await this.#readFiles()
    const paths = this.dataPaths.map(shellWord).join(' ')
    const facts = await this.run(`for path in ${paths}; do
        grep -s '^node.id=' "$path/meta.properties" || ls "$path" 2>/dev/null | grep -m1 '[.]wal$' || true
      done
      if grep -qs ' /' ${this.#knownDirs}; then echo used; fi
      ${showState(this.#unit)}`)
    const storedId = /^node\.id=(\d+)/m.exec(facts)?.[1]
    this.hasData = storedId !== undefined || /\.wal$/m.test(facts)
    this.wasUsed = this.hasData || /^used$/m.test(facts)
    this.isRunning = isRunning(this.program, facts)
    this.#checkOwner(storedId)
    await this.#resumeFallback()
    return this
  }

  /** Merges the edits that were made on the server into the folder. Returns the names of their files. */
  takeEdits(): string[] {
    const { files, trusted } = this.#directory
    return this.staleNames.filter((name) => {
      const [path, held] = [this.#pathOf(name), this.held.get(name)]
      if (held === undefined) return false
      if (name === MASTER_KEY) return this.#takeKeys(keysIn(`${name} of ${this}`, held))
      if (certificatesOf(this.#directory.plan, this).includes(name)) {
        const certificate = certificateOf(held)
        if (certificate === null || isIssuedBy(certificate, trusted)) return false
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
   * Only restarts.ts calls this. The files and the release change together while the program is stopped, in one script
   * that outlives an interrupted command and always ends with a start. A start that fails shows in `checkRunning`.
   */
  async stopAndStart(files: ReadonlyMap<string, string>, swap: Swap | null, fallback?: Fallback): Promise<void> {
    const unit = this.#unit
    await installUnit(this.connection, unit)
    const { prepare, commit, note } = await this.#replacement(files, fallback)
    // A start of etcd would wait for a quorum.
    const start = `systemctl reset-failed ${unit} || true
      systemctl start ${this.program === 'etcd' ? '--no-block ' : ''}${unit} || true`
    const replaceFiles = this.#inFolder(`${commit}\nrm -f ${RESTART_NEEDED}`)
    const script = `${this.#inFolder(`${prepare}\n${this.program === 'node' ? `mkdir -p ${STATE}` : ''}`)}
      ${swap?.beforeStop ?? ''}
      systemctl enable --quiet ${unit}
      trap '${start}' EXIT
      systemctl stop ${unit}
      ${swap?.whileStopped(replaceFiles) ?? replaceFiles}`
    await this.run(script, `restarting ${unit}`)
    note()
    this.isRunning = true
    this.hasStagedRelease = false
    this.stagedEtcd = null
    this.mustRestart = false
    this.#isMarkedForRestart = false
  }

  async stop(): Promise<void> {
    await this.run(`systemctl stop ${this.#unit}`, `stopping ${this.#unit}`)
    this.isRunning = false
  }

  /** Stops the program for good, if it was set up. Its files and its data stay. */
  async disable(): Promise<void> {
    if (this.held.has(PROGRAMS[this.program].settings)) await this.run(`systemctl disable --quiet --now ${this.#unit}`)
    this.isRunning = false
  }

  async checkRunning(): Promise<void> {
    if (isRunning(this.program, await this.run(showState(this.#unit)))) return
    const problem = `${this} has exited; correct that, and run the command again`
    throw new ProgramExit(problem, ExitCode.FAILED, await this.log())
  }

  async log(): Promise<string> {
    return (await this.run(`${this.#journal} | tail -n ${LOG_LINES}`)).trim()
  }

  /** Whether a node has reported that it is ready since the unfinished restart. */
  async hasServed(): Promise<boolean> {
    if (this.program !== 'node') return false
    return (await this.run(`${this.#journal} | grep -a -m 1 '^milena [^ ]* serves ' || true`)) !== ''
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

  /** A command that runs `script`, but not as root, because the program's user could have put links into its folder. */
  #inFolder(script: string): string {
    return asUser(this.#unit, `umask 077; cd /etc/${this.#unit}\n${script}`)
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
    if (this.#applied === null) await this.run(SET_UP[this.program])
    const changed = [...files].filter(([name, text]) => this.held.get(name) !== text)
    const noted = [...new Map([...this.held, ...changed])].filter(([name]) => name !== MASTER_KEY)
    const applied: Applied = {
      format: 1,
      revision: this.#directory.revisions.at(-1)!,
      files: Object.fromEntries(noted.map(([name, text]) => [name, entriesOf(name, text)]).sort()),
      fallback,
    }
    // The settings come last, so that they name no missing file after a power failure.
    const isSettings = ([name]: readonly string[]) => Number(name === PROGRAMS[this.program].settings)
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
    const names = new Set([...this.wanted.keys(), PROGRAMS[this.program].settings, 'ca.pem', APPLIED, RESTART_NEEDED])
    const printed = await this.#runInFolder(`for name in ${[...names].join(' ')}; do
        if [ -e $name ]; then printf 'file %s ' $name; base64 -w0 $name; echo; fi
      done`)
    for (const [, name = '', content = ''] of printed.matchAll(/^file (\S+) (\S*)$/gm)) {
      const text = Buffer.from(content, 'base64').toString('latin1')
      if (name === APPLIED) this.#applied = tryJson(text) ?? {}
      else if (name === RESTART_NEEDED) this.#isMarkedForRestart = true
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
    // The program's user can write `.applied`, so only a number and the folder's own names may reach a shell.
    const sinceS = Number(stored.sinceS)
    const isRecent = sinceS <= nowS && nowS - sinceS < Math.min(uptimeS, MAX_FALLBACK_AGE_S)
    if (!isRecent) return
    const { wanted } = this
    const files = Object.entries(stored.files ?? {}).filter(([name]) => wanted.has(name) && name !== MASTER_KEY)
    this.#fallback = { ...stored, sinceS, files: Object.fromEntries(files) }
    if (await this.hasServed()) this.#fallback = undefined
  }

  #checkOwner(storedId: string | undefined): void {
    const { root, revisions, trusted } = this.#directory
    const { host, id } = this.node
    const { name, 'node.id': configuredId = id } = this.settings
    const owners = this.program === 'etcd' ? [name] : [`node-${configuredId}`, `node-${storedId ?? id}`]
    const other = owners.find((owner) => owner !== undefined && owner.trim() !== nameOf(this))
    if (other !== undefined)
      throw new CommandFailure(`${host} has the files or data of ${other}, not of ${nameOf(this)}`)
    if (this.#applied === null) {
      const held = certificatesIn(this.held.get('ca.pem') ?? '')
      if (held.length === 0 || held.some((pem) => trusted.includes(pem))) return
      throw new CommandFailure(`${this} trusts no CA of ${root}, so it seems to belong to another cluster`)
    }
    if (this.#applied.format === 1 && revisions.includes(this.#applied.revision)) return
    const note = `/etc/${this.#unit}/${APPLIED}`
    const hint = `Use that directory. If it is lost, check ${root}/cluster.json, and delete ${note} on the server.`
    throw new CommandFailure(`${this} is from a newer copy of ${root}, or from another cluster`, ExitCode.FAILED, hint)
  }

  #takeKeys(keys: readonly string[]): boolean {
    const { masterKeys } = this.#directory
    const unknown = masterKeys.unknown(keys)
    // A rotation that was made on the servers is not undone.
    const first = unknown.filter((key) => key === keys[0])
    masterKeys.write(KEYS, [...first, ...masterKeys.current, ...unknown])
    return unknown.length > 0
  }

  /** A command that prints the program's log since the unfinished restart, or else its end. */
  get #journal(): string {
    const range = this.#fallback === undefined ? `-n ${LOG_LINES}` : `--since @${this.#fallback.sinceS}`
    return `journalctl --no-pager -o cat -u ${this.#unit} ${range}`
  }

  get #knownDirs(): string {
    return shellWord(this.settings['milena.known.dirs.file']?.trim() ?? '')
  }

  #pathOf(name: string): string {
    return `${nameOf(this)}/${name}`
  }
}
