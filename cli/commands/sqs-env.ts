// milena sqs-env: prints the environment variables with which an AWS SDK uses the service as SQS.

import type { Command } from 'commander'
import { sqsEnvironment } from '../../client/aws/sqs-environment.ts'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { printKeyVariables } from '../rest/key-variables.ts'

export function register(command: Command, context: Context): void {
  examples(command, 'eval "$(milena sqs-env)"', 'milena sqs-env --json')
    .description('Print the environment variables that an AWS SDK needs for SQS. The first use creates an access key')
    .action(() =>
      printKeyVariables(context, 'milena sqs-env', async ({ access, secret }, rest) =>
        sqsEnvironment(await rest.node(), access, secret),
      ),
    )
}
