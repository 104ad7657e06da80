// The commands of docs/reference/commands.md, from `milena --help` and from Commander's tree of the client commands.

import type { Argument, Command, Option } from 'commander'
import { commandTree } from '../../cli/command-tree.ts'
import { commands } from '../../cli/commands/table.ts'
import { Context } from '../../cli/context.ts'
import { helpText } from '../../cli/help.ts'
import { code, plain, type Sections, table } from './markdown.ts'

export async function commandSections(): Promise<Sections> {
  const context = new Context()
  const nouns: string[] = []
  for (const { name } of commands) {
    const root = await commandTree(name, context)
    nouns.push(...commandText(root.commands.find((command) => command.name() === name)!, 2))
  }
  return {
    contents: table(
      ['Command', 'Purpose'],
      commands.map(({ name, summary }) => [`[${code(`milena ${name}`)}](#milena-${name})`, summary]),
    ),
    help: `\`\`\`text\n${helpText}\`\`\``,
    options: parameterTable(await commandTree(undefined, context))!,
    commands: nouns.join('\n\n'),
  }
}

const nameOf = (command: Command): string =>
  command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`

/** The paragraphs for a command and for the commands below it. */
function commandText(command: Command, level: number): string[] {
  const aliases = command.aliases().map((alias) => ` Alias: ${code(alias)}.`)
  const usage = command.registeredArguments.length > 0 ? [code(`${nameOf(command)} ${command.usage()}`)] : []
  const parameters = parameterTable(command)
  const afterword = afterwordOf(command)
  const verbs = command.createHelp().visibleCommands(command)
  return [
    `${'#'.repeat(level)} ${nameOf(command)}`,
    `${plain(command.description()).replace(/\.?$/, '.')}${aliases.join('')}`,
    ...usage,
    ...(parameters === null ? [] : [parameters]),
    ...(afterword === '' ? [] : [`\`\`\`text\n${afterword}\n\`\`\``]),
    ...verbs.filter((verb) => verb.name() !== 'help').flatMap((verb) => commandText(verb, level + 1)),
  ]
}

function parameterTable(command: Command): string | null {
  const help = command.createHelp()
  const argumentRow = (argument: Argument) => [code(argument.name()), plain(help.argumentDescription(argument))]
  const optionRow = (option: Option) => [
    code(option.flags),
    plain(help.optionDescription(option)) + (option.mandatory ? ' (required)' : ''),
  ]
  const rows = [
    ...command.registeredArguments.map(argumentRow).filter(([, meaning]) => meaning !== ''),
    ...command.options.filter(({ hidden }) => !hidden).map(optionRow),
  ]
  return rows.length === 0 ? null : table(['Parameter', 'Meaning'], rows)
}

/** What `addHelpText` has added, which is mostly the examples. Commander reveals it only by printing the help. */
function afterwordOf(command: Command): string {
  const printed: string[] = []
  command.configureOutput({ writeOut: (text) => printed.push(text) }).outputHelp()
  return printed
    .slice(1)
    .join('')
    .trim()
    .replace(/^Examples:\n/, '')
    .replaceAll(/^ {2}(?=\S)/gm, '')
}
