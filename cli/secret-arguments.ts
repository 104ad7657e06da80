// Keeps properties that are secrets out of the process list, which every user of the machine can read.

import { relative } from 'node:path'
import { dynamicConfigRow, saslRowOfListener } from '../broker/config/listener-configs.ts'
import type { Properties } from '../broker/config/properties.ts'
import type { ServeCommand } from './arguments.ts'

/** JSON. Only its owner can read the environment of a process. */
const VARIABLE = 'MILENA_SECRET_ARGUMENTS'
const PROPERTY_WORD = /^(--override=)?([^=]+)=./s

const isSecret = (name: string): boolean => (dynamicConfigRow(name) ?? saslRowOfListener(name))?.type === 'PASSWORD'

/** The properties of a `milena serve` that this process starts, as its arguments and its environment. */
export function splitSecrets(properties: Properties): { shown: Properties; env: NodeJS.ProcessEnv } {
  const entries = Object.entries(properties)
  const secrets = Object.fromEntries(entries.filter(([name]) => isSecret(name)))
  const shown = Object.fromEntries(entries.filter(([name]) => !isSecret(name)))
  return { shown, env: { ...process.env, [VARIABLE]: JSON.stringify(secrets) } }
}

/** The command with the properties that `splitSecrets` has left out of its arguments. */
export function withSecrets(command: ServeCommand): ServeCommand {
  const secrets = process.env[VARIABLE]
  return secrets ? { ...command, properties: { ...JSON.parse(secrets), ...command.properties } } : command
}

/** Overwrites the secrets among this process's own arguments. They were visible until now. */
export function hideSecretArguments(): void {
  const [, script = '', ...words] = process.argv
  const masked = words.map((word) => {
    const [, option = '', name = ''] = PROPERTY_WORD.exec(word) ?? []
    return isSecret(name.trim()) ? `${option}${name}=*` : word
  })
  if (masked.every((word, index) => word === words[index])) return
  // A title is cut to the length of the original arguments, and Node has made the script's path absolute.
  const near = relative('.', script)
  process.title = [process.argv0, ...process.execArgv, near.length < script.length ? near : script, ...masked].join(' ')
}
