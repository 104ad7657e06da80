// Builds commander's tree of commands for one command line. Only the noun that it names gets its verbs.

import { Command, Option } from 'commander'
import { commands } from './commands/table.ts'
import type { Context } from './context.ts'
import { CLIENT_OPTIONS } from './option-table.ts'
import { repeated } from './options.ts'
import { escapeControlsInLines } from './output/escape.ts'
import { withSafeSuggestion } from './suggestions.ts'

/** Commander accepts the options of the root anywhere in the command line, so no command may reuse their names. */
export async function commandTree(noun: string | undefined, context: Context): Promise<Command> {
  const root = new Command('milena')
    .exitOverride()
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      outputError: (text, write) =>
        write(escapeControlsInLines(withSafeSuggestion(text).replace(/^error:/, 'milena:'))),
    })
    .helpOption('-h, --help', 'Show this help')
    .showHelpAfterError('Add --help to see the usage.')
  for (const { names, value, summary, isRepeatable } of CLIENT_OPTIONS) {
    const option = new Option(names.join(', ') + (value === undefined ? '' : ` <${value}>`), summary)
    if (isRepeatable) option.argParser(repeated(String))
    root.addOption(option.hideHelp(summary === undefined))
  }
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
