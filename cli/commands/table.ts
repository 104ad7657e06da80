// The client commands. A command's module is loaded only when that command runs. It exports `register`:
//
//   export function register(topics: Command, context: Context): void {
//     destructive(topics.command('delete'))
//       .description('Delete a topic')
//       .argument('<topic>')                       the shell completes <topic> and <group> with live names
//       .option('--wait <duration>', '…', duration)
//       .action(async (topic: string, options: { wait?: number }) => {
//         const client = await context.kafka()
//         if (context.isDryRun) return context.output.result({ topic, dry_run: true }, `Would delete ${topic}.`)
//         await context.confirm(`Delete the topic ${topic} and its records?`)
//         …
//       })
//   }
//
// An action fails by throwing CommandFailure, UsageError or ClientError. cli/options.ts has the parsers of values.

import type { Command } from 'commander'
import type { Context } from '../context.ts'

export interface CommandModule {
  register(command: Command, context: Context): void
}

export interface CommandRow {
  readonly name: string
  readonly summary: string
  readonly load: () => Promise<CommandModule>
}

/** By the headings of `milena --help`, and in its order. */
export const commandGroups: Readonly<Record<string, readonly CommandRow[]>> = {
  'Topics and records': [
    { name: 'topics', summary: 'List, create, change and delete topics', load: () => import('./topics.ts') },
    { name: 'produce', summary: 'Write lines to a topic', load: () => import('./produce.ts') },
    { name: 'consume', summary: 'Print the records of topics', load: () => import('./consume.ts') },
    { name: 'groups', summary: 'Show the lag of groups, and reset their offsets', load: () => import('./groups.ts') },
    { name: 'schemas', summary: 'Register, check and compare schemas', load: () => import('./schemas.ts') },
  ],
  'Queues and instances': [
    { name: 'queues', summary: 'Send to queues, receive, and redrive dead letters', load: () => import('./queues.ts') },
    { name: 'jobs-env', summary: 'Print the variables for milena/jobs', load: () => import('./jobs-env.ts') },
    { name: 'sqs-env', summary: 'Print the variables for an AWS SDK', load: () => import('./sqs-env.ts') },
    { name: 'instances', summary: 'Create and delete dedicated Kafka instances', load: () => import('./instances.ts') },
  ],
  'Setting up': [
    { name: 'init', summary: 'Write the files of a secured node or cluster', load: () => import('./init.ts') },
    { name: 'servers', summary: 'Install and upgrade servers over SSH', load: () => import('./servers.ts') },
    { name: 'apply', summary: 'Make the resources that a file declares', load: () => import('./apply.ts') },
    { name: 'configs', summary: 'Show and change configs', load: () => import('./configs.ts') },
    { name: 'kubernetes', summary: 'Used by the pods of the Helm chart', load: () => import('./kubernetes.ts') },
  ],
  'Operating a cluster': [
    { name: 'cluster', summary: 'Describe, balance and drain a running cluster', load: () => import('./cluster.ts') },
    { name: 'clients', summary: 'Show who is connected, and who was refused', load: () => import('./clients.ts') },
    { name: 'quotas', summary: 'Limit the rates of clients', load: () => import('./quotas.ts') },
    { name: 'problems', summary: 'List what is wrong in the cluster', load: () => import('./problems.ts') },
    { name: 'doctor', summary: 'Diagnose a connection, or review a cluster', load: () => import('./doctor.ts') },
  ],
  'Backups, recovery and migration': [
    { name: 'backups', summary: 'Take and verify backups, and restore from them', load: () => import('./backups.ts') },
    { name: 'metadata', summary: 'Recover lost metadata from its copies', load: () => import('./metadata.ts') },
    {
      name: 'set-aside',
      summary: 'List and export records that recovery has set aside',
      load: () => import('./set-aside.ts'),
    },
    { name: 'mirrors', summary: 'Copy another cluster with the same offsets', load: () => import('./mirrors.ts') },
  ],
  Security: [
    { name: 'users', summary: 'Manage SCRAM users, and link them to REST users', load: () => import('./users.ts') },
    { name: 'acls', summary: 'Allow and deny operations', load: () => import('./acls.ts') },
    { name: 'secrets', summary: 'Rotate the keys behind tokens and instances', load: () => import('./secrets.ts') },
    { name: 'audit', summary: 'List and verify the audit log', load: () => import('./audit.ts') },
  ],
  'Using this command': [
    { name: 'profiles', summary: 'Keep addresses and credentials under a name', load: () => import('./profiles.ts') },
    { name: 'login', summary: 'Log in to the REST API', load: () => import('./login.ts') },
    { name: 'logout', summary: 'Revoke and forget the tokens of the REST API', load: () => import('./logout.ts') },
    { name: 'completion', summary: 'Print a completion script for a shell', load: () => import('./completion.ts') },
  ],
}

export const commands: readonly CommandRow[] = Object.values(commandGroups).flat()
