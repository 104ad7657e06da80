// Runs the moves of `milena cluster`, and `milena metadata recover`. They work on the node's directories and log in as
// the node, so they need the settings that the image adds at a start.

import { join } from 'node:path'
import { UsageError } from '../../cli/arguments.ts'
import { splitSecrets } from '../../cli/secret-arguments.ts'
import { planStart } from './plan.ts'

const COMMAND = join(import.meta.dirname, '../cli/milena.js')
const OPTION_WITH_VALUE = /^--(without|compare|copy|from|instance|replace|etcd)$/

function complete(words: readonly string[]): { words: readonly string[]; env: NodeJS.ProcessEnv } {
  const given = words.filter((word, index) => !word.startsWith('-') && !OPTION_WITH_VALUE.test(words[index - 1] ?? ''))
  try {
    const { settings } = planStart(given, process.env)!
    const { shown, env } = splitSecrets(settings.added)
    for (const variable of settings.hiddenVariables) delete env[variable]
    const added = Object.entries(shown).map((entry) => entry.join('='))
    return { words: [...(settings.mountedFile === null ? [] : [settings.mountedFile]), ...added, ...words], env }
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    // A container that is made only for a repair need not be able to run a node.
    process.stderr.write(`milena: the image adds no settings to this command: ${error.message}\n`)
    return { words, env: process.env }
  }
}

const { words, env } = complete(process.argv.slice(4))
process.execve!(process.execPath, ['node', COMMAND, ...process.argv.slice(2, 4), ...words], env)
