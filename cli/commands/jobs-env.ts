// milena jobs-env: prints the environment variables with which the library milena/jobs reaches the service.

import { resolve } from 'node:path'
import type { Command } from 'commander'
import { variable } from '../../jobs/variables.ts'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { printKeyVariables } from '../rest/key-variables.ts'
import { httpService } from '../rest/rest-client.ts'

export function register(command: Command, context: Context): void {
  examples(command, 'eval "$(milena jobs-env)"', 'milena jobs-env --json')
    .description('Print the environment variables that milena/jobs needs. The first use creates an access key')
    .action(async () => {
      const settings = await context.settings()
      await printKeyVariables(context, 'milena jobs-env', async ({ access, secret }, rest) => {
        // A login has a project even if no setting names it, and the library's default is `default`.
        const { name } = await rest.project()
        const { project = name === 'default' ? undefined : name, ca } = settings
        // An empty value replaces one that the shell has for another cluster.
        const optional = Object.entries({ MILENA_PROJECT: project, MILENA_CA: ca && resolve(ca) })
          .filter(([name, value]) => (value ?? variable(name)) !== undefined)
          .map(([name, value = '']) => [name, value])
        const service = httpService(settings).url
        return {
          MILENA_SERVICE: service,
          MILENA_ACCESS_KEY: access,
          MILENA_SECRET_KEY: secret,
          ...Object.fromEntries(optional),
        }
      })
    })
}
