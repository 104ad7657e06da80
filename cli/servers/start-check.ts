// Finds out whether a program would start with its new files and release, while the running one goes on.
//
// The check runs as a temporary copy of the program's unit, so systemd gives it the same user, variables, credentials,
// working directory and sandbox. It sees a copy of the program's folder in /etc that has the new files.

import { CommandFailure, ExitCode } from '../failure.ts'
import { entriesOf, merge } from '../init/entries.ts'
import { PROGRAMS } from '../init/plan.ts'
import { utf8Bytes } from '../init/private-files.ts'
import { CURRENT, NEXT } from './release-directories.ts'
import type { Service } from './service.ts'
import { printing } from './ssh.ts'

const CHECK = 'milena-check'
const UNITS = '/run/systemd/system'
/** In memory, and open only to root. */
const SCRATCH = `/run/${CHECK}`
const TIMEOUT_S = 120
const MAX_SHOWN_LINES = 6
/** No release has this property, so each one lists what it refuses and exits before it opens anything. */
const PROBE = 'milena.only.a.check.of.the.settings'
const SERVE = /(?<=[\s/=]milena(?:\.m?js)?\s+)serve\b/
const ETCD = /^ExecStart\s*=\s*(\S*\/)?etcd(\s|$)/
/** The settings that run commands, or say what a start, an exit and the output mean. */
const NOT_COPIED =
  /^(Exec(?!SearchPath|Paths)|Type|Re(start|mainAfter)|PIDFile|Watchdog|Standard|\w+(Action|ExitStatus)\b)/
/** Under systemd, etcd 3.4 would log to the journal by default. */
const ETCD_OVERRIDES = {
  'data-dir': `/proc/${CHECK}`,
  'wal-dir': undefined,
  'log-outputs': '[stderr]',
  'enable-log-rotation': undefined,
}
/** etcd has read its settings and certificates when it gets as far as its addresses or its data directory. */
const ETCD_PASSED = /cannot access data directory|bind: (cannot assign requested address|address already in use)/

/**
 * `files` are the new ones. Resolves to null, or to the reason why nothing could be checked. Rejects with
 * CommandFailure if the program would not start.
 */
export async function checkStart(service: Service, files: ReadonlyMap<string, string>): Promise<string | null> {
  const unit = PROGRAMS[service.program].service
  const printed = await service.run(`[ -d ${UNITS} ] || exit 0; systemctl daemon-reload; systemctl cat ${unit}`)
  if (printed === '') return 'systemd does not run there'
  const settings = serviceSettings(printed, unit)
  const command = settings.findLast((line) => /^ExecStart\s*=/.test(line)) ?? ''
  const isMember = service.program === 'etcd'
  // A script of the operator's might ignore the flag or the file, and start a second program on the same data.
  if (!(isMember ? ETCD : SERVE).test(command)) {
    return `the ExecStart of its unit does not run ${isMember ? 'etcd' : 'milena serve'} itself`
  }
  await (isMember ? checkMember : checkNode)(service, settings, command, files)
  return null
}

/** Runs a command of `milena` that takes a node's settings, in the place of `serve` in a copy of the node's unit. */
export async function runAsNode(node: Service, words: string, files: ReadonlyMap<string, string>) {
  const unit = PROGRAMS.node.service
  const settings = serviceSettings(await node.run(`systemctl daemon-reload; systemctl cat ${unit}`), unit)
  const command = settings.findLast((line) => /^ExecStart\s*=/.test(line)) ?? ''
  if (!SERVE.test(command)) throw new CommandFailure(`the ExecStart of ${node} does not run milena serve itself`)
  return await runCheck(node, settings, [command.replace(SERVE, words).replace(/--config[= ]/, '')], files)
}

async function checkNode(node: Service, settings: string[], command: string, files: ReadonlyMap<string, string>) {
  const serveWith = (word: string) => runCheck(node, settings, [command.replace(SERVE, `serve ${word}`)], files)
  let { hasSucceeded, output } = await serveWith('--check')
  if (/^milena: Unknown option '--check'/m.test(output)) {
    const probed = (await serveWith(`${PROBE}=true`)).output
    output = probed.replace(new RegExp(`(; )?Unknown configuration ${PROBE}[^;\n]*`), '').replace(/^milena: $/m, '')
    hasSucceeded = output !== probed && !/^milena: /m.test(output)
  }
  if (hasSucceeded) return
  const lacking = Array.from(output.matchAll(/Unknown configuration (\S+):/g), ([, name]) => name)
  if (!node.hasStagedRelease || lacking.length === 0) throw refusal(node, output)
  const hint = "To do without them, delete them from each folder's server.properties."
  throw new CommandFailure(`this release lacks properties of ${node}: ${lacking.join(', ')}`, ExitCode.FAILED, hint)
}

/** etcd has no check of its own, so it starts without a network and with a data directory that cannot be created. */
async function checkMember(member: Service, settings: string[], command: string, files: ReadonlyMap<string, string>) {
  const name = PROGRAMS.etcd.settings
  const text = files.get(name) ?? ''
  const entries = entriesOf(name, text)
  const checked = new Map([...files, [name, merge(name, text, entries, { ...entries, ...ETCD_OVERRIDES }).text]])
  const next = member.stagedEtcd ? command.replace(ETCD, `ExecStart=${member.stagedEtcd} `) : command
  const { output } = await runCheck(member, settings, [next, 'PrivateNetwork=yes'], checked)
  if (!ETCD_PASSED.test(output)) throw refusal(member, output)
}

function refusal(service: Service, output: string): CommandFailure {
  const shown = output.trim().split('\n').slice(-MAX_SHOWN_LINES).join('\n')
  const problem = `${service} would not start${service.isRunning ? ', so it was not stopped' : ''}`
  return new CommandFailure(problem, ExitCode.FAILED, shown)
}

/** The lines of the [Service] sections that `systemctl cat` has printed. Specifiers of the name are resolved. */
export function serviceSettings(printed: string, unit: string): string[] {
  const names: Record<string, string> = { '%n': `${unit}.service`, '%N': unit, '%p': unit }
  const lines = printed
    .replaceAll('\r', '')
    .replace(/^[ \t]*[#;].*\n?/gm, '')
    .replaceAll('\\\n', ' ')
    .replace(/%./g, (specifier) => names[specifier] ?? specifier)
  const sections = lines.split(/^[ \t]*(?=\[)/m).filter((section) => section.startsWith('[Service]'))
  return sections.flatMap((section) => section.split('\n').slice(1)).flatMap((line) => line.trim() || [])
}

/** The text of the temporary unit. `own` has its command. */
export function checkUnit(unit: string, settings: string[], own: string[], hasStagedRelease: boolean): string {
  const copied = [...settings.filter((line) => !NOT_COPIED.test(line)), ...own].map((line) => {
    // systemd reads these files itself, outside the unit's mounts.
    if (/^(EnvironmentFile|LoadCredential)/.test(line)) return line.replace(`/etc/${unit}/`, `${SCRATCH}/etc/`)
    return hasStagedRelease ? line.replaceAll(`${CURRENT}/`, `${NEXT}/`) : line
  })
  return `[Service]
${copied.join('\n')}
Type=oneshot
TimeoutStartSec=${TIMEOUT_S}
RuntimeDirectoryPreserve=yes
StandardOutput=file:${SCRATCH}/output
StandardError=inherit
BindPaths=${SCRATCH}/etc:/etc/${unit}
BindReadOnlyPaths=-/run/credentials/${CHECK}.service:/run/credentials/${unit}.service
`
}

async function runCheck(service: Service, settings: string[], own: string[], files: ReadonlyMap<string, string>) {
  const unit = PROGRAMS[service.program].service
  const text = utf8Bytes(checkUnit(unit, settings, own, service.hasStagedRelease))
  const puts = [...files].map(([name, bytes]) => `rm -f ${name}; ${printing(bytes)} > ${name}; chown ${unit}: ${name}`)
  // Unlike cp, tar does not follow a link that the program's user puts in the place of a folder during the copy.
  // It exits with 1 if a file has changed meanwhile, as the node's state may.
  // If systemd cannot even run the command, the reason is only in the journal.
  const script = `trap 'rm -rf ${SCRATCH} ${UNITS}/${CHECK}.service; systemctl reset-failed ${CHECK} || true' EXIT
    umask 077; rm -rf ${SCRATCH}; mkdir -p ${SCRATCH}/etc; cd ${SCRATCH}/etc
    tar -cf ../etc.tar -C /etc/${unit} . || [ $? = 1 ]; tar -xpf ../etc.tar
    ${puts.join('\n')}
    ${printing(text)} > ${UNITS}/${CHECK}.service
    since=$(date +%s); systemctl daemon-reload
    if systemctl start ${CHECK}; then echo succeeded; else echo failed; fi
    grep -as . ${SCRATCH}/output || journalctl --no-pager -q -o cat --since @$since -u ${CHECK}`
  const [verdict, ...lines] = (await service.run(script, `checking the settings of ${unit}`)).split('\n')
  return { hasSucceeded: verdict === 'succeeded', output: lines.join('\n') }
}
