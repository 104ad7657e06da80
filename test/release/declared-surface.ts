// What a checkout says that it offers, as lists of facts. Every fact of a release must hold for later code too.
// The generated pages of the manual can stand for the code, because test/tidy compares them with it.

import { globSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'

export const DECLARED: Readonly<Record<string, (checkout: string) => string[] | Promise<string[]>>> = {
  'commands, arguments and flags': commandsOf,
  'properties and their defaults': propertiesOf,
  'metrics and their labels': metricsOf,
  'exports and their methods': exportsOf,
}

async function commandsOf(checkout: string): Promise<string[]> {
  const { commandTree } = await import(pathToFileURL(join(checkout, 'cli', 'command-tree.ts')).href)
  const root: Command = await commandTree(undefined, {})
  const facts = factsOfCommand(root, 'milena')
  for (const noun of root.commands) facts.push(...factsOfCommand(await commandTree(noun.name(), {}), 'milena'))
  return [...new Set(facts)]
}

function factsOfCommand(command: Command, path: string): string[] {
  const flags = command.options.flatMap(({ short, long, required, argChoices = [] }) => [
    ...[short, long].flatMap((flag) => (flag === undefined ? [] : `${path} ${flag}${required ? ' VALUE' : ''}`)),
    ...argChoices.map((choice) => `${path} ${long} ${choice}`),
  ])
  const places = command.registeredArguments.map((_, index) => `${path} takes argument ${index + 1}`)
  const below = command.commands.flatMap((verb) =>
    [verb.name(), ...verb.aliases()].flatMap((name) => factsOfCommand(verb, `${path} ${name}`)),
  )
  return [path, ...flags, ...places, ...below]
}

/** The cells of the rows of a generated table, on whichever page of the manual it stands. */
function generatedRows(checkout: string, table: string): string[][] {
  const pages = globSync('docs/**/*.md', { cwd: checkout }).map((page) => readFileSync(join(checkout, page), 'utf8'))
  const text = pages.join('\n').split(`<!-- generated: ${table} -->`)[1]?.split('<!--')[0] ?? ''
  const rows = text.split('\n').filter((line) => line.startsWith('| `'))
  if (rows.length === 0) throw new Error(`the manual of ${checkout} has no generated table named ${table}`)
  return rows.map((row) => row.slice(2).split(' | '))
}

function propertiesOf(checkout: string): string[] {
  const factsOf = (scope: string, table = scope) =>
    generatedRows(checkout, table).flatMap(([name, , initial, dynamic]) => [
      `${scope} ${name} is ${initial} by default`,
      ...(scope === 'broker' && dynamic !== 'no' ? [`${name} is dynamic`] : []),
    ])
  return [...factsOf('broker', 'milena'), ...factsOf('broker'), ...factsOf('topic'), ...factsOf('group')]
}

function metricsOf(checkout: string): string[] {
  return generatedRows(checkout, 'metrics').map(([name, type, labels]) => `${name} ${type} ${labels}`)
}

async function exportsOf(checkout: string): Promise<string[]> {
  const { name, exports } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  const imported = await import(pathToFileURL(join(checkout, exports['.'].default)).href)
  const required = createRequire(join(checkout, 'package.json'))(name)
  return Object.entries({ imported, required }).flatMap(([how, library]) =>
    Object.keys(library).flatMap((key) => {
      const members = [library[key], library[key].prototype ?? {}].flatMap((of) => Object.getOwnPropertyNames(of))
      return [`${how} ${key}`, ...members.map((member) => `${how} ${key}.${member}`)]
    }),
  )
}
