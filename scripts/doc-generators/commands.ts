// The commands of docs/reference/commands.md, from `milena --help` and from Commander's tree of the client commands.

import type { Argument, Command, Option } from 'commander'
import { commandTree } from '../../cli/command-tree.ts'
import { commands } from '../../cli/commands/table.ts'
import { Context } from '../../cli/context.ts'
import { helpText } from '../../cli/help.ts'
import { code, plain, type Sections, table } from './markdown.ts'

type Row = readonly [parameter: string, meaning: string]

/** So many commands have these options that the page explains them only once, at its top. */
const CHANGE_OPTIONS: readonly Row[] = [
  [code('--dry-run'), 'Show what would change, and change nothing'],
  [code('-y, --yes'), 'Do not ask for confirmation on a terminal'],
]

export async function commandSections(): Promise<Sections> {
  const context = new Context()
  const nouns: string[] = []
  for (const { name } of commands) {
    const root = await commandTree(name, context)
    nouns.push(...commandText(root.commands.find((command) => command.name() === name)!, 2, new Map()))
  }
  return {
    contents: commands.map(({ name }) => `[${code(name)}](#milena-${name})`).join(' · '),
    help: `\`\`\`text\n${helpText}\`\`\``,
    options: parameterTable(parameterRows(await commandTree(undefined, context))),
    changes: parameterTable(CHANGE_OPTIONS),
    commands: nouns.join('\n\n'),
  }
}

const nameOf = (command: Command): string =>
  command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`

/** The paragraphs for a command and for the commands below it. `explainedBy` has the earlier rows of its section. */
function commandText(command: Command, level: number, explainedBy: Map<string, Command>): string[] {
  const aliases = command.aliases().map((alias) => ` Alias: ${code(alias)}.`)
  const usage = command.registeredArguments.length > 0 ? [code(`${nameOf(command)} ${command.usage()}`)] : []
  const afterword = afterwordOf(command)
  const verbs = command.createHelp().visibleCommands(command)
  return [
    `${'#'.repeat(level)} ${nameOf(command)}`,
    `${plain(command.description()).replace(/\.?$/, '.')}${aliases.join('')}`,
    ...usage,
    ...parameterText(command, explainedBy),
    ...(afterword === '' ? [] : [`\`\`\`text\n${afterword}\n\`\`\``]),
    ...verbs.filter((verb) => verb.name() !== 'help').flatMap((verb) => commandText(verb, level + 1, explainedBy)),
  ]
}

/** A table of the command's own parameters. Those that are explained already are only named. */
function parameterText(command: Command, explainedBy: Map<string, Command>): string[] {
  const rows = parameterRows(command)
  const common = rows.filter((row) => CHANGE_OPTIONS.some((one) => one.join() === row.join()))
  const others = rows.filter((row) => !common.includes(row))
  const repeated = [...Map.groupBy(others, (row) => explainedBy.get(row.join()))].flatMap(([earlier, shared]) =>
    earlier === undefined || shared.length < 2 ? [] : { earlier, shared },
  )
  const own = others.filter((row) => !repeated.some(({ shared }) => shared.includes(row)))
  for (const row of own) if (!explainedBy.has(row.join())) explainedBy.set(row.join(), command)
  const namesOf = (some: readonly Row[]) =>
    some.map(([name]) => name.replace(/-\w, /, '').replace(/ .*/, '`')).join(', ')
  const linkTo = (one: Command) => `[${code(one.name())}](#${nameOf(one).replaceAll(' ', '-')})`
  const sentences = [
    ...(common.length === 0 ? [] : [`Takes ${namesOf(common)}.`]),
    ...repeated.map(({ earlier, shared }) => `As for ${linkTo(earlier)}: ${namesOf(shared)}.`),
  ]
  return [...(own.length === 0 ? [] : [parameterTable(own)]), ...(sentences.length === 0 ? [] : [sentences.join('\n')])]
}

const parameterTable = (rows: readonly Row[]): string => table(['Parameter', 'Meaning'], rows)

function parameterRows(command: Command): Row[] {
  const help = command.createHelp()
  const argumentRow = (argument: Argument): Row => [code(argument.name()), plain(help.argumentDescription(argument))]
  const optionRow = (option: Option): Row => [
    code(option.flags),
    plain(help.optionDescription(option)) + (option.mandatory ? ' (required)' : ''),
  ]
  return [
    ...command.registeredArguments.map(argumentRow).filter(([, meaning]) => meaning !== ''),
    ...command.options.filter(({ hidden }) => !hidden).map(optionRow),
  ]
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
