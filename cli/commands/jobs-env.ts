// milena jobs-env: prints the environment variables with which the library milena/jobs reaches the service.

import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { printKeyVariables } from '../rest/key-variables.ts'

export function register(command: Command, context: Context): void {
  examples(command, 'eval "$(milena jobs-env)"', 'milena jobs-env --json')
    .description('Print the environment variables that milena/jobs needs. The first use creates an access key')
    .action(async () => {
      const { project, ca } = await context.settings()
      await printKeyVariables(context, 'milena jobs-env', (url, accessKey, secret) => ({
        MILENA_SERVICE: url,
        MILENA_ACCESS_KEY: accessKey,
        MILENA_SECRET_KEY: secret,
        ...(project !== undefined && { MILENA_PROJECT: project }),
        ...(ca !== undefined && { MILENA_CA: resolve(ca) }),
      }))
    })
}
