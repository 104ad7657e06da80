// milena users links, link and unlink: which users of the REST API are also the Kafka login of their name.

import type { Command } from 'commander'
import type { UserView } from '../../service/api/keystone/users.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples } from '../options.ts'
import { type RestClient, restClient } from '../rest/rest-client.ts'
import { forEachName } from './partial-failure.ts'

export function registerLinks(users: Command, context: Context): void {
  examples(users.command('links'), 'milena users links')
    .description('List the REST users, and whether each is linked to the Kafka login of its name')
    .action(async () => show(context, await restUsers(await restClient(context))))

  examples(users.command('link'), 'milena users link ada billing')
    .description('Let REST users and the Kafka logins of the same names share their rights')
    .argument('<names...>')
    .option('--dry-run', 'Show what would happen, and change nothing')
    .action((names: string[]) => setLinks(context, names, true))

  examples(destructive(users.command('unlink')), 'milena users unlink ada')
    .description('Separate REST users from the Kafka logins of the same names')
    .argument('<names...>')
    .action((names: string[]) => setLinks(context, names, false))
}

const restUsers = async (rest: RestClient) => (await rest.call<{ users: UserView[] }>('GET', '/v3/users')).users

function show({ output }: Context, users: readonly UserView[]): void {
  const rows = users.map(({ name, kafka_link, principal }) => ({ name, kafka_link, principal }))
  output.result(rows, () =>
    output.table(rows, [
      ['REST USER', (user) => user.name],
      ['LINKED', (user) => (user.kafka_link ? 'yes' : 'no')],
      ['PRINCIPAL', (user) => user.principal],
    ]),
  )
}

async function setLinks(context: Context, names: readonly string[], isLinked: boolean): Promise<void> {
  const rest = await restClient(context)
  const ids = new Map((await restUsers(rest)).map(({ name, id }) => [name, id]))
  const missing = names.find((name) => !ids.has(name))
  if (missing !== undefined) throw new CommandFailure(`the REST user ${missing} does not exist`, ExitCode.NOT_FOUND)
  if (context.isDryRun) {
    const text = `Would ${isLinked ? 'link' : 'unlink'} ${names.join(', ')}.`
    return context.output.result({ users: names, dry_run: true }, text)
  }
  if (!isLinked) await context.confirm(`Take their queues from the Kafka logins ${names.join(', ')}?`)
  const changed = await forEachName(context, names, async (name) => {
    const path = `/v3/users/${ids.get(name)}/kafka-link`
    return (await rest.call<{ user: UserView }>(isLinked ? 'PUT' : 'DELETE', path)).user
  })
  show(context, changed)
}
