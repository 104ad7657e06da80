// `milena __complete WORD… PARTIAL`, which the scripts of `milena completion` call: prints the candidates for the last
// word, one a line. A placeholder <topic>, <group>, <queue>, <instance>, <subject> or <profile> gets live names.

import { setTimeout } from 'node:timers/promises'
import type { Argument, Command, Option } from 'commander'
import { commandTree } from './command-tree.ts'
import { readProfiles } from './connection/profile-file.ts'
import type { Context } from './context.ts'
import { plainWords } from './routing.ts'

/** The shell is frozen meanwhile. */
const LOOK_UP_TIMEOUT_MS = 3000

export async function complete(words: readonly string[], context: Context): Promise<void> {
  const typed = words.slice(0, -1)
  const partial = words.at(-1) ?? ''
  const root = await commandTree(plainWords(typed)[0], context)
  const { command, options, option, values } = locate(root, typed)
  let candidates: readonly string[]
  if (option === undefined && partial.startsWith('-')) {
    candidates = [...options.flatMap(({ long, hidden }) => (long === undefined || hidden ? [] : [long])), '--help']
  } else if (option === undefined && command.commands.length > 0) {
    candidates = command.commands.map((one) => one.name())
  } else {
    const last = command.registeredArguments.at(-1)
    const value = option ?? command.registeredArguments[values.length] ?? (last?.variadic ? last : undefined)
    root.parseOptions(option === undefined ? typed : typed.slice(0, -1))
    context.options = root.opts()
    const queue = command.registeredArguments[0]?.name() === 'queue' ? (values[0] ?? '') : null
    candidates = value === undefined ? [] : await valuesOf(value, context, queue)
  }
  // A shell inserts a candidate as it is, so names with characters that it would interpret are left out.
  const matching = candidates.filter((one) => one.startsWith(partial) && /^[\p{L}\p{N}_.,:@%+/-]+$/u.test(one))
  for (const candidate of matching) context.output.line(candidate)
}

/** The command that the words lead to, its arguments so far, and the option whose value comes next, if any. */
function locate(root: Command, words: readonly string[]) {
  let command = root
  let options = [...root.options]
  let option: Option | undefined
  const values: string[] = []
  for (const word of words) {
    const child = command.commands.find((one) => one.name() === word || one.aliases().includes(word))
    if (option !== undefined) option = undefined
    else if (word.startsWith('-')) option = options.find((one) => one.required && [one.long, one.short].includes(word))
    else if (child === undefined) values.push(word)
    else {
      command = child
      options = [...child.options, ...options]
    }
  }
  return { command, options, option, values }
}

/** `queue` is null unless the command is about a queue, whose groups are then meant. */
async function valuesOf(value: Option | Argument, context: Context, queue: string | null): Promise<readonly string[]> {
  if (value.argChoices !== undefined) return value.argChoices
  const placeholder = 'flags' in value ? /<(\w+)/.exec(value.flags)?.[1] : value.name()
  const kind = placeholder?.replace(/s$/, '')
  if (kind === 'profile') return [...(await readProfiles(() => {})).byName.keys()]
  if (kind === 'instance') return await Promise.race([instanceNames(context), setTimeout(LOOK_UP_TIMEOUT_MS, [])])
  if (kind === 'subject') return await Promise.race([subjectNames(context), setTimeout(LOOK_UP_TIMEOUT_MS, [])])
  if (kind !== 'topic' && kind !== 'group' && kind !== 'queue') return []
  return await Promise.race([liveNames(kind, context, queue), setTimeout(LOOK_UP_TIMEOUT_MS, [])])
}

async function liveNames(kind: 'topic' | 'group' | 'queue', context: Context, queue: string | null): Promise<string[]> {
  if (queue !== null) {
    const { queueNames, groupNames } = await import('./commands/queues/api.ts')
    return await (kind === 'queue' ? queueNames(context) : groupNames(context, queue))
  }
  const client = await context.kafka()
  if (kind === 'group') {
    const { listGroups } = await import('../client/admin/groups.ts')
    return (await listGroups(client)).groups.map(({ id }) => id)
  }
  const { listTopics } = await import('../client/admin/topics.ts')
  return (await listTopics(client)).map(({ name }) => name)
}

async function subjectNames(context: Context): Promise<string[]> {
  const { openSubjects } = await import('./commands/schemas/arguments.ts')
  return await (await openSubjects(context)).names()
}

async function instanceNames(context: Context): Promise<string[]> {
  const { listInstances } = await import('./commands/instances/api.ts')
  const { restClient } = await import('./rest/rest-client.ts')
  return (await listInstances(await restClient(context))).map(({ name }) => name)
}
