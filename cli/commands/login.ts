// milena login: exchanges a password for a token, which later commands use until it expires.

import { text } from 'node:stream/consumers'
import type { Command } from 'commander'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { DEFAULT_SERVICE } from '../option-table.ts'
import { examples } from '../options.ts'
import { ask } from '../output/prompt.ts'
import type { HttpService } from '../rest/http.ts'
import { logIn } from '../rest/keystone.ts'
import { httpService, keySource } from '../rest/rest-client.ts'
import { ADMIN, localPassword } from '../rest/sessions.ts'
import { storeSession } from '../rest/token-file.ts'

export function register(login: Command, context: Context): void {
  const { output } = context
  examples(
    login,
    'milena login --user ada',
    'milena login --service https://milena.example:9292 -X ca=ca.pem --user ada --project billing < password-file',
  )
    .description('Log in to the REST API. The password is asked for, or read from the standard input')
    .option('--user <name>', `The user (default: ${ADMIN})`)
    .option('--project <name>', "The project (default: the user's own)")
    .action(async (options: { user?: string; project?: string }) => {
      const settings = await context.settings()
      const http = httpService(settings)
      const name = options.user ?? settings.user ?? ADMIN
      const configured = name === (settings.user ?? name) ? settings.password : undefined
      const password = configured ?? (await readPassword(name, http))
      const session = await logIn(http, name, password, options.project ?? settings.project)
      // Behind a tunnel or a proxy the service cannot prove itself, and the user has vouched for the address.
      storeSession({ ...session, origin: 'login', needsProof: await http.requireProof({ token: session.token }) })
      const { service, user, project, role } = session
      const until = new Date(session.expiresAtMs).toISOString()
      const place = project === null ? 'no project' : `the project ${project.name} with the role ${role}`
      output.result(
        { service, user, project, role, expires_at: until },
        `Logged in to ${service} as ${user}, in ${place}, until ${until}.`,
      )
      if (settings['access-key'] !== undefined) {
        output.warn(`commands go on using the access key ${keySource(settings)}, and not this login`)
      }
      if (context.options.service !== undefined && service !== DEFAULT_SERVICE) {
        output.note(`Commands need the same --service. To save it: milena profiles set NAME --service ${service} --use`)
      }
    })
}

async function readPassword(user: string, http: HttpService): Promise<string> {
  const isTerminal = process.stdin.isTTY
  const piped = isTerminal ? '' : (await text(process.stdin)).replace(/[\r\n]+$/, '')
  const known = piped || (await localPassword(http, user))
  if (known !== null && !isTerminal) return known
  if (!isTerminal) throw new UsageError('the standard input has no password; pipe it in, or set MILENA_PASSWORD')
  const question = `Password of ${user}${known === null ? '' : ' (empty for the generated one)'}:`
  return (await ask(question, { isSecret: true })) || (known ?? '')
}
