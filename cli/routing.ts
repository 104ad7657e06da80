// Tells the commands that run brokers (arguments.ts) from the client commands (program.ts), without loading either.

const BROKER_VALUE_OPTIONS = ['--listen', '--service', '--data', '--nodes', '--metadata', '--config', '--override']
const CLIENT_VALUE_OPTIONS = ['-b', '--bootstrap', '--bootstrap-server', '--profile', '--command-config', '-X']

/** The words that are neither options nor the values of the options that may precede a verb. */
export function plainWords(words: readonly string[]): string[] {
  const takesValue = (word = '') => BROKER_VALUE_OPTIONS.includes(word) || CLIENT_VALUE_OPTIONS.includes(word)
  return words.filter((word, index) => !word.startsWith('-') && !takesValue(words[index - 1]))
}

export function isClientCommand(words: readonly string[]): boolean {
  const [noun, verb] = plainWords(words)
  if (noun === undefined || noun === 'serve') return false
  if (noun === 'help') return verb !== undefined && verb !== 'serve' && verb !== 'help'
  if (noun !== 'cluster') return true
  // `milena cluster` without a verb starts brokers. Its other words are properties and the name of a file.
  if (verb !== undefined && !/[=./\\]/.test(verb)) return true
  const clientOptions = [...CLIENT_VALUE_OPTIONS, '--json', '--help', '-h']
  return words.some((word) => clientOptions.includes(word.split('=')[0]!))
}
