// Builds commander's tree of commands for one command line. Only the noun that it names gets its verbs.

import { Command, Option } from 'commander'
import { commands } from './commands/table.ts'
import { DEFAULT_BOOTSTRAP, DEFAULT_SERVICE } from './connection/settings.ts'
import type { Context } from './context.ts'
import { repeated } from './options.ts'
import { escapeControlsInLines } from './output/escape.ts'

/** Commander accepts the options of the root anywhere in the command line, so no command may reuse their names. */
export async function commandTree(noun: string | undefined, context: Context): Promise<Command> {
  const root = new Command('milena')
    .exitOverride()
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({ outputError: (text, write) => write(escapeControlsInLines(text.replace(/^error:/, 'milena:'))) })
    .helpOption('-h, --help', 'Show this help')
    .showHelpAfterError('Add --help to see the usage.')
    .option('-b, --bootstrap <host:port>', `Kafka addresses, separated by commas (default: ${DEFAULT_BOOTSTRAP})`)
    .addOption(new Option('--bootstrap-server <host:port>').hideHelp())
    .option('--service <url>', `URL of the REST API (default: ${DEFAULT_SERVICE})`)
    .option('--profile <profile>', 'Take addresses and credentials from this profile')
    .option('--command-config <file>', "A Kafka client's .properties file, for TLS and SASL")
    .option('-X <name=value>', 'A setting for this run; milena profiles set --help lists them', repeated(String))
    .option('--json', 'JSON instead of text')
  root.on('option:bootstrap-server', (value) => root.setOptionValue('bootstrap', value))
  root.hook('preAction', (_root, command) => {
    context.options = command.optsWithGlobals()
    context.output.isJson = context.options.json === true
  })
  // Here for suggestions and completion; routing.ts sends it elsewhere.
  root.command('serve').description('Run a broker')
  for (const { name, summary, load } of commands) {
    const command = root.command(name).description(summary)
    if (name === noun) (await load()).register(command, context)
  }
  return root
}
