// Tells the commands that run brokers (arguments.ts) from the client commands (program.ts), without loading either.

import { BROKER_OPTIONS, CLIENT_OPTIONS } from './option-table.ts'

const brokerValueOptions = Object.entries(BROKER_OPTIONS)
  .filter(([, { type }]) => type === 'string')
  .map(([name]) => `--${name}`)
const clientValueOptions = CLIENT_OPTIONS.filter(({ value }) => value !== undefined).flatMap(({ names }) => names)

/** The words that are neither options nor the values of the options that may precede a verb. */
export function plainWords(words: readonly string[]): string[] {
  const takesValue = (word = '') => brokerValueOptions.includes(word) || clientValueOptions.includes(word)
  return words.filter((word, index) => !word.startsWith('-') && !takesValue(words[index - 1]))
}

export function isClientCommand(words: readonly string[]): boolean {
  const [noun, verb] = plainWords(words)
  if (noun === undefined || noun === 'serve') return false
  if (noun === 'help') return verb !== undefined && verb !== 'serve' && verb !== 'help'
  if (noun !== 'cluster') return true
  // `milena cluster` without a verb starts brokers. Its other words are properties and the name of a file.
  if (verb !== undefined && !/[=./\\]/.test(verb)) return true
  const clientOptions = [...CLIENT_OPTIONS.flatMap(({ names }) => names), '--help', '-h']
  const options = words.map((word) => word.split('=')[0]!)
  return options.some((option) => clientOptions.includes(option) && !brokerValueOptions.includes(option))
}
