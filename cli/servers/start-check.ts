// Finds out whether a node would start with its new files and release, while the running one goes on.
//
// The check runs as a temporary copy of the node's unit, so systemd gives it the same user, variables, credentials,
// working directory and sandbox. It sees a copy of the node's folder in /etc that has the new files.

import { CommandFailure, ExitCode } from '../failure.ts'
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
const SERVE = /(?<=[\s/=]milena(?:\.m?js)?\s+)serve\b/
/** The settings that run commands, or say what a start, an exit and the output mean. */
const NOT_COPIED =
  /^(Exec(?!SearchPath|Paths)|Type|Re(start|mainAfter)|PIDFile|Watchdog|Standard|\w+(Action|ExitStatus)\b)/

/**
 * `files` are the new ones. Resolves to null, or to the reason why nothing could be checked. Rejects with
 * CommandFailure if the node would not start.
 */
export async function checkStart(service: Service, files: ReadonlyMap<string, string>): Promise<string | null> {
  const printed = await service.run(`[ -d ${UNITS} ] || exit 0; systemctl daemon-reload; systemctl cat milena`)
  if (printed === '') return 'systemd does not run there'
  const settings = serviceSettings(printed)
  const command = settings.findLast((line) => /^ExecStart\s*=/.test(line)) ?? ''
  // A script of the operator's might ignore the flag or the file, and start a second node on the same data.
  if (!SERVE.test(command)) return 'the ExecStart of its unit does not run milena serve itself'
  const unit = checkUnit(settings, command.replace(SERVE, 'serve --check'), service.hasStagedRelease)
  const { hasSucceeded, output } = await runCheck(service, unit, files)
  if (hasSucceeded) return null
  throw refusal(service, output)
}

function refusal(service: Service, output: string): CommandFailure {
  const lacking = Array.from(output.matchAll(/Unknown configuration (\S+):/g), ([, name]) => name)
  if (service.hasStagedRelease && lacking.length > 0) {
    const hint = "To do without them, delete them from each folder's server.properties."
    return new CommandFailure(
      `this release lacks properties of ${service}: ${lacking.join(', ')}`,
      ExitCode.FAILED,
      hint,
    )
  }
  const shown = output.trim().split('\n').slice(-MAX_SHOWN_LINES).join('\n')
  const problem = `${service} would not start${service.isRunning ? ', so it was not stopped' : ''}`
  return new CommandFailure(problem, ExitCode.FAILED, shown)
}

/** The lines of the [Service] sections that `systemctl cat` has printed. Specifiers of the name are resolved. */
export function serviceSettings(printed: string): string[] {
  const names: Record<string, string> = { '%n': 'milena.service', '%N': 'milena', '%p': 'milena' }
  const lines = printed
    .replaceAll('\r', '')
    .replace(/^[ \t]*[#;].*\n?/gm, '')
    .replaceAll('\\\n', ' ')
    .replace(/%./g, (specifier) => names[specifier] ?? specifier)
  const sections = lines.split(/^[ \t]*(?=\[)/m).filter((section) => section.startsWith('[Service]'))
  return sections.flatMap((section) => section.split('\n').slice(1)).flatMap((line) => line.trim() || [])
}

/** The text of the temporary unit. */
export function checkUnit(settings: string[], command: string, hasStagedRelease: boolean): string {
  const copied = [...settings.filter((line) => !NOT_COPIED.test(line)), command].map((line) => {
    // systemd reads these files itself, outside the unit's mounts.
    if (/^(EnvironmentFile|LoadCredential)/.test(line)) return line.replace('/etc/milena/', `${SCRATCH}/etc/`)
    return hasStagedRelease ? line.replaceAll(`${CURRENT}/`, `${NEXT}/`) : line
  })
  return `[Service]
${copied.join('\n')}
Type=oneshot
TimeoutStartSec=${TIMEOUT_S}
RuntimeDirectoryPreserve=yes
StandardOutput=file:${SCRATCH}/output
StandardError=inherit
BindPaths=${SCRATCH}/etc:/etc/milena
BindReadOnlyPaths=-/run/credentials/${CHECK}.service:/run/credentials/milena.service
`
}

async function runCheck(service: Service, unit: string, files: ReadonlyMap<string, string>) {
  const puts = [...files].map(([name, bytes]) => `rm -f ${name}; ${printing(bytes)} > ${name}; chown milena: ${name}`)
  // Unlike cp, tar does not follow a link that the node's user puts in the place of a folder during the copy.
  // It exits with 1 if a file has changed meanwhile, as the node's state may.
  // If systemd cannot even run the command, the reason is only in the journal.
  const script = `trap 'rm -rf ${SCRATCH} ${UNITS}/${CHECK}.service; systemctl reset-failed ${CHECK} || true' EXIT
    umask 077; rm -rf ${SCRATCH}; mkdir -p ${SCRATCH}/etc; cd ${SCRATCH}/etc
    tar -cf ../etc.tar -C /etc/milena . || [ $? = 1 ]; tar -xpf ../etc.tar
    ${puts.join('\n')}
    ${printing(utf8Bytes(unit))} > ${UNITS}/${CHECK}.service
    since=$(date +%s); systemctl daemon-reload
    if systemctl start ${CHECK}; then echo succeeded; else echo failed; fi
    grep -as . ${SCRATCH}/output || journalctl --no-pager -q -o cat --since @$since -u ${CHECK}`
  const [verdict, ...lines] = (await service.run(script, 'checking the settings of milena')).split('\n')
  return { hasSucceeded: verdict === 'succeeded', output: lines.join('\n') }
}
