// Logs in to a server: chooses the user, and tells a refusal from a server that cannot be reached.

import { existsSync, readFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { CommandFailure, ExitCode } from '../failure.ts'
import type { Output } from '../output/output.ts'
import { RemoteShell, type Reply } from './remote-shell.ts'
import { type SshSettings, settingsOf } from './ssh-options.ts'

/** What ssh exits with if the failure is its own. */
export const SSH_FAILED = 255
const REFUSED = /Permission denied \(|Too many authentication failures/
const MISCONFIGURED = /bad configuration option|Bad owner or permissions|Unable to negotiate/i
const MAX_REASON_LINES = 5

/** Rejects with CommandFailure, whose code is DENIED after a refusal. */
export async function logIn(host: string, chosenUser: string | undefined, output: Output): Promise<RemoteShell> {
  const refusals: CommandFailure[] = []
  const settings = settingsOf(host)
  for (const user of chosenUser ? [chosenUser] : usersFor(host, settings)) {
    const login = user === undefined ? host : `${user}@${host}`
    output.note(`Connecting to ${login}.`)
    const shell = new RemoteShell(host, user, settings.overrides)
    const reply = await shell.logIn((text) => output.note(text))
    if (!shell.hasEnded) return shell
    const failure = loginFailure(login, reply, shell.hasLoggedIn, settings)
    // A server that has refused one user is not dead, even if it then blocks this machine.
    if (failure.exitCode === ExitCode.DENIED) refusals.push(failure)
    else if (refusals.length === 0) throw failure
  }
  const hint = 'Name root, or a user who may run sudo without a password, with --ssh-user or as User in ~/.ssh/config.'
  throw new CommandFailure(refusals.map(({ message }) => message).join('; '), ExitCode.DENIED, hint)
}

/**
 * The users to try, in order. The `User` of SSH's configuration comes first. Without one, root comes before the local
 * user's name, because it needs no sudo. undefined leaves the choice to ssh.
 */
function usersFor(host: string, { user, log }: SshSettings): (string | undefined)[] {
  if (user === 'root') return ['root']
  if (user === undefined) return ['root', undefined]
  // ssh prints the local user's name if it has no User, so only its files show whether that name was configured.
  const paths = Array.from(log.matchAll(/Reading configuration data ([^\r\n]+)/g), ([, path]) => path!)
  const texts = paths.filter(existsSync).map((path) => readFileSync(path, 'utf8'))
  const named = texts.flatMap((text) => Array.from(text.matchAll(/^\s*user[\s=]+"?([^\s"]+)/gim), ([, name]) => name))
  const isConfigured = named.includes(user) || user !== settingsOf(host, `-F${devNull}`).user
  return isConfigured ? [user, 'root'] : ['root', user]
}

function loginFailure(login: string, reply: Reply, hasLoggedIn: boolean, { proxy }: SshSettings): CommandFailure {
  const { exitCode, stdout, stderr } = reply
  // Cloud images refuse root with a forced command, which names the right user on the standard output.
  const reason = lastLines(`${stdout}\n${stderr}`) || `ssh has exited with ${exitCode}`
  if (exitCode === null || MISCONFIGURED.test(stderr)) return new CommandFailure(`${login}: ${reason}`)
  if (exitCode !== SSH_FAILED && hasLoggedIn) {
    return new CommandFailure(`${login} cannot use sudo: ${reason}`, ExitCode.DENIED)
  }
  if (exitCode !== SSH_FAILED || REFUSED.test(stderr)) {
    return new CommandFailure(`the login of ${login} was refused: ${reason}`, ExitCode.DENIED)
  }
  const isUnknown = stderr.includes('Host key verification failed')
  const hint = isUnknown ? `Run ssh ${login}, and check the server's host key.` : undefined
  // The overrides do not reach a proxy's own ssh, which may therefore fail without a word.
  const proxyAdvice = proxy === undefined ? '' : `; the cause may be its ${proxy}, so try ssh -v ${login}`
  return new CommandFailure(`${login}: ${reason}${proxyAdvice}`, ExitCode.UNREACHABLE, hint)
}

export function lastLines(text: string): string {
  const lines = text.split('\n').flatMap((line) => line.trim() || [])
  return lines.slice(-MAX_REASON_LINES).join('; ')
}
