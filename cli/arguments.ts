// Parses the command line. A mistake is reported in one line that says how to correct it.

import { parseArgs } from 'node:util'

/** A mistake that the operator can correct. It ends the command with exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

export interface ServeCommand {
  readonly name: 'serve'
  /** The path of a server.properties. */
  readonly configFile: string | null
  /** Kafka's server properties from the command line, --listen and --data among them. */
  readonly properties: Readonly<Record<string, string>>
  /** Dropped from the file and the environment, because they go with what --listen or --data replace. */
  readonly outdated: readonly string[]
}

export type Command = ServeCommand | { readonly name: 'help' } | { readonly name: 'version' }

export const helpText = `Milena is a message broker compatible with Apache Kafka's protocol and data format.

Usage:
  milena serve [options] [FILE] [key=value ...]
  milena --help
  milena --version

Options:
  --listen HOST:PORT     Address to listen on. Port 0 picks a free port. Default: 127.0.0.1:9092
  --data DIR             Data directory. Default: ./data
  --config FILE          A Kafka server.properties file. Same as FILE.
  --override key=value   Sets a Kafka broker property. Same as key=value.

Environment:
  KAFKA_*, KAFKA_CFG_*   Broker properties, as in Kafka's container images:
                         KAFKA_NUM_PARTITIONS=3 sets num.partitions.
  CLUSTER_ID             Cluster id for a new data directory. Default: random

Arguments override the file, and the file overrides the environment.
Press Ctrl-C to shut down cleanly. Press it again to exit at once.
`

export function parseArguments(words: readonly string[]): Command {
  let parsed: ReturnType<typeof parseWords>
  try {
    parsed = parseWords(words)
  } catch (error) {
    // The rest of Node's message is advice about positional arguments, which does not apply here.
    const text = error instanceof Error ? error.message.split(/\. |\n/)[0] : String(error)
    throw new UsageError(`${text}; see milena --help`)
  }
  const { values, positionals } = parsed
  if (values.version === true) return { name: 'version' }
  if (values.help === true || positionals[0] === 'help' || words.length === 0) return { name: 'help' }
  const [command, ...rest] = positionals
  if (command !== 'serve') {
    const what = command === undefined ? 'no command given' : `unknown command '${command}'`
    throw new UsageError(`${what}; run milena serve to start a broker, or see milena --help`)
  }
  const isProperty = (word: string): boolean => word.includes('=')
  const files = [...(values.config ?? []), ...rest.filter((word) => !isProperty(word))]
  if (files.length > 1) throw new UsageError(`${files.join(' and ')}: only one properties file can be read; name one`)
  const pairs = [...rest.filter(isProperty), ...(values.override ?? [])]
  const properties: Record<string, string> = Object.fromEntries(pairs.map(parseProperty))
  const outdated: string[] = []
  if (values.listen !== undefined) {
    properties['listeners'] = parseListen(values.listen)
    // The old advertised address would send clients elsewhere, perhaps to a Kafka.
    outdated.push('advertised.listeners')
  }
  if (values.data?.trim() === '') throw new UsageError('--data: write a directory, for example --data ./data')
  if (values.data !== undefined) {
    properties['log.dirs'] = values.data
    // The old metadata log describes topics whose data is in other directories.
    outdated.push('metadata.log.dir')
  }
  return { name: 'serve', configFile: files[0] ?? null, properties, outdated }
}

function parseWords(words: readonly string[]) {
  return parseArgs({
    args: [...words],
    allowPositionals: true,
    options: {
      listen: { type: 'string' },
      data: { type: 'string' },
      config: { type: 'string', multiple: true },
      override: { type: 'string', multiple: true },
      help: { type: 'boolean', short: 'h' },
      version: { type: 'boolean', short: 'v' },
    },
  })
}

function parseProperty(word: string): [key: string, value: string] {
  const equals = word.indexOf('=')
  if (word.slice(0, Math.max(0, equals)).trim() === '')
    throw new UsageError(`'${word}' is not a property; write key=value, for example num.partitions=3`)
  return [word.slice(0, equals).trim(), word.slice(equals + 1).trim()]
}

/** `9092`, `:9092`, `localhost:9092`, `[::1]:0`. */
function parseListen(value: string): string {
  const [, host, port] = /^(?:(\[[0-9a-fA-F:.]+(?:%[\w.-]+)?\]|[\w.-]*):)?(\d{1,5})$/.exec(value) ?? []
  if (port === undefined || Number(port) > 65535) {
    throw new UsageError(`--listen ${value}: write HOST:PORT, for example --listen 127.0.0.1:9092`)
  }
  return `PLAINTEXT://${host || '127.0.0.1'}:${port}`
}
