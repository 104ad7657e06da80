// Parses the command lines of `serve` and `cluster`. A mistake is reported in one line that says how to correct it.

import { parseArgs } from 'node:util'
import { coresFault, MAX_CORES } from '../broker/config/cores.ts'
import { isNodeCount, MAX_NODE_COUNT } from '../broker/config/local-cluster.ts'
import { BROKER_OPTIONS } from './option-table.ts'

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

/** Where `milena cluster` keeps the metadata: with voters, or with a controller in node 1. */
export type MetadataKind = 'voters' | 'controller'

export const isMetadataKind = (text: unknown): text is MetadataKind => text === 'voters' || text === 'controller'

export interface ClusterCommand {
  readonly name: 'cluster'
  readonly directory: string
  /** null: as the directory has it, or else the default. */
  readonly nodeCount: number | null
  readonly metadata: MetadataKind | null
  /** What all nodes share. */
  readonly serve: ServeCommand
}

/** `milena serve --check`. */
export interface CheckCommand {
  readonly name: 'check'
  readonly serve: ServeCommand
}

export type Command =
  ServeCommand | CheckCommand | ClusterCommand | { readonly name: 'help' } | { readonly name: 'version' }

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
  if (values.data?.trim() === '') throw new UsageError('--data: write a directory, for example --data ./data')
  if (command === 'cluster') return parseCluster(values, rest)
  if (command !== 'serve') {
    const what = command === undefined ? 'no command given' : `unknown command '${command}'`
    throw new UsageError(`${what}; run milena serve to start a broker, or see milena --help`)
  }
  const misplaced = (['nodes', 'metadata'] as const).find((name) => values[name] !== undefined)
  if (misplaced !== undefined) throw new UsageError(`--${misplaced} belongs to milena cluster; see milena --help`)
  const serve = parseServe(values, rest)
  return values.check === true ? { name: 'check', serve } : serve
}

type Values = ReturnType<typeof parseWords>['values']

const isProperty = (word: string): boolean => word.includes('=')

function parseCluster({ nodes, metadata, data, ...values }: Values, rest: readonly string[]): ClusterCommand {
  // Plain words are kept free for subcommands, so a file's name needs a dot or a slash here.
  const word = rest.find((one) => !isProperty(one) && !/[./\\]/.test(one))
  if (word !== undefined) throw new UsageError(`unknown command 'cluster ${word}'; see milena --help`)
  if (values.check === true) throw new UsageError('--check belongs to milena serve; see milena --help')
  if (nodes !== undefined && !(/^\d+$/.test(nodes) && isNodeCount(Number(nodes)))) {
    throw new UsageError(`--nodes ${nodes}: write a number from 1 to ${MAX_NODE_COUNT}`)
  }
  if (metadata !== undefined && !isMetadataKind(metadata)) {
    throw new UsageError(`--metadata ${metadata}: write voters or controller`)
  }
  return {
    name: 'cluster',
    directory: data ?? './cluster-data',
    nodeCount: nodes === undefined ? null : Number(nodes),
    metadata: metadata ?? null,
    serve: parseServe(values, rest),
  }
}

export function parseServe(values: Values, rest: readonly string[]): ServeCommand {
  const files = [...(values.config ?? []), ...rest.filter((word) => !isProperty(word))]
  if (files.length > 1) throw new UsageError(`${files.join(' and ')}: only one properties file can be read; name one`)
  const pairs = [...rest.filter(isProperty), ...(values.override ?? [])]
  const properties: Record<string, string> = Object.fromEntries(pairs.map(parseProperty))
  const outdated: string[] = []
  if (values.listen !== undefined) {
    properties['listeners'] = `PLAINTEXT://${parseAddress('--listen', values.listen, 9092)}`
    // The old advertised address would send clients elsewhere, perhaps to a Kafka.
    outdated.push('advertised.listeners')
  }
  if (values.service !== undefined) properties['milena.service.listeners'] = parseUrl('--service', values.service, 9292)
  if (values.registry !== undefined) {
    properties['milena.registry.listeners'] = parseUrl('--registry', values.registry, 8081)
  }
  if (values.cores !== undefined) {
    if (coresFault(values.cores) !== null)
      throw new UsageError(`--cores ${values.cores}: write auto, or a number from 1 to ${MAX_CORES}`)
    properties['milena.cores'] = values.cores
  }
  if (values.data !== undefined) {
    properties['log.dirs'] = values.data
    // The old metadata log describes topics whose data is in other directories.
    outdated.push('metadata.log.dir')
  }
  return { name: 'serve', configFile: files[0] ?? null, properties, outdated }
}

function parseWords(words: readonly string[]) {
  return parseArgs({ args: [...words], allowPositionals: true, options: BROKER_OPTIONS })
}

function parseProperty(word: string): [key: string, value: string] {
  const equals = word.indexOf('=')
  if (word.slice(0, Math.max(0, equals)).trim() === '')
    throw new UsageError(`'${word}' is not a property; write key=value, for example num.partitions=3`)
  return [word.slice(0, equals).trim(), word.slice(equals + 1).trim()]
}

/** An address, with or without `http://` or `https://`. */
function parseUrl(option: string, value: string, examplePort: number): string {
  const [, scheme = 'http://', address = ''] = /^(https?:\/\/)?(.*)$/s.exec(value) ?? []
  return scheme + parseAddress(option, address, examplePort)
}

/** `9092`, `:9092`, `localhost:9092`, `[::1]:0`. */
function parseAddress(option: string, value: string, examplePort: number): string {
  const [, host, port] = /^(?:(\[[0-9a-fA-F:.]+(?:%[\w.-]+)?\]|[\w.-]*):)?(\d{1,5})$/.exec(value) ?? []
  if (port === undefined || Number(port) > 65535) {
    throw new UsageError(`${option} ${value}: write HOST:PORT, for example ${option} 127.0.0.1:${examplePort}`)
  }
  return `${host || '127.0.0.1'}:${port}`
}
