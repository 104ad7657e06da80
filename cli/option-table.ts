// The options that may stand anywhere in a command line. The parser of `serve` and `cluster`, Commander and the choice
// between the two all read them here. `milena serve` loads this file, so it imports nothing.

export const DEFAULT_BOOTSTRAP = '127.0.0.1:9092'
export const DEFAULT_SERVICE = 'http://127.0.0.1:9292'
export const DEFAULT_REGISTRY = 'http://127.0.0.1:8081'

/** The options of the commands that run brokers, in the form of Node's `parseArgs`. help.ts describes them. */
export const BROKER_OPTIONS = {
  listen: { type: 'string' },
  service: { type: 'string' },
  registry: { type: 'string' },
  data: { type: 'string' },
  cores: { type: 'string' },
  check: { type: 'boolean' },
  nodes: { type: 'string' },
  metadata: { type: 'string' },
  config: { type: 'string', multiple: true },
  override: { type: 'string', multiple: true },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean', short: 'v' },
} as const

export interface ClientOption {
  readonly names: readonly string[]
  /** The placeholder for the option's value; absent if it takes none. */
  readonly value?: string
  /** Absent for an option that the help does not show. */
  readonly summary?: string
  readonly isRepeatable?: true
}

/** The options that all client commands share. */
export const CLIENT_OPTIONS: readonly ClientOption[] = [
  {
    names: ['-b', '--bootstrap'],
    value: 'host:port',
    summary: `Kafka addresses, separated by commas (default: ${DEFAULT_BOOTSTRAP})`,
  },
  { names: ['--bootstrap-server'], value: 'host:port' },
  { names: ['--service'], value: 'url', summary: `URL of the REST API (default: ${DEFAULT_SERVICE})` },
  { names: ['--registry'], value: 'url', summary: `URL of the schema registry (default: ${DEFAULT_REGISTRY})` },
  { names: ['--profile'], value: 'profile', summary: 'Take addresses and credentials from this profile' },
  { names: ['--command-config'], value: 'file', summary: "A Kafka client's .properties file, for TLS and SASL" },
  {
    names: ['-X'],
    value: 'name=value',
    summary: 'A setting for this run; milena profiles set --help lists them',
    isRepeatable: true,
  },
  { names: ['--json'], summary: 'JSON instead of text' },
]
