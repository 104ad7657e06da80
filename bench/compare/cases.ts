// The cases of the comparison, in the order in which they run. table.ts turns their results into rows.

export const RECORD_SIZE = 1024
export const PARTITIONS = 12

export const CLIENTS = ['java', 'librdkafka', 'franz-go', 'kafkajs'] as const
/** The last two limit franz-go's batches, which are 1 MB by default. Java's are 16 KiB. */
export type Client = (typeof CLIENTS)[number] | 'franz-go-16k' | 'franz-go-128k'

/** With `defaults`, only Milena fsyncs before it acknowledges. */
export const MODES = ['defaults', 'fsync', 'no-fsync'] as const
export type Mode = (typeof MODES)[number]

export type Action = 'produce' | 'consume' | 'queue'

/** A real client with its default settings. */
export interface ClientCase {
  readonly name: string
  readonly nodes: 1 | 3
  readonly action: Action
  readonly client: Client
  readonly mode: Mode
  readonly isTls: boolean
}

/** One of ../cases.ts, driven by the benchmark's own load generator. */
export interface DetailCase {
  readonly name: string
  readonly nodes: 1
  readonly action: 'start' | 'latency' | 'large-batches' | 'zstd' | 'lz4' | 'fetch'
  readonly detail: string
}

export type Case = ClientCase | DetailCase

function clientCase(setup: 'one' | 'tls' | 'three', action: Action, client: Client, mode?: Mode): ClientCase {
  const name = [setup, action, client, ...(mode === undefined ? [] : [mode])].join('/')
  return { name, nodes: setup === 'three' ? 3 : 1, action, client, mode: mode ?? 'defaults', isTls: setup === 'tls' }
}

function detailCase(action: DetailCase['action'], detail: string): DetailCase {
  return { name: `one/${action}`, nodes: 1, action, detail }
}

export const cases: readonly Case[] = [
  detailCase('start', 'startup/cold'),
  // Latency comes before the producers, whose gigabytes slow the disk's fsyncs for a while.
  detailCase('latency', 'lat/5000/1024/acksall/p12'),
  ...MODES.flatMap((mode) => CLIENTS.map((client) => clientCase('one', 'produce', client, mode))),
  clientCase('one', 'produce', 'franz-go-16k', 'defaults'),
  clientCase('one', 'produce', 'franz-go-128k', 'defaults'),
  detailCase('zstd', 'raw-produce/100/acksall/p12/zstd/b128k'),
  detailCase('lz4', 'raw-produce/100/acksall/p12/lz4/b128k'),
  detailCase('large-batches', 'raw-produce/1024/acks1/p12/none/b1m'),
  ...CLIENTS.map((client) => clientCase('one', 'consume', client)),
  detailCase('fetch', 'raw-consume/1024/p12/none'),
  clientCase('one', 'queue', 'java'),
  clientCase('tls', 'produce', 'java', 'defaults'),
  clientCase('tls', 'produce', 'franz-go', 'defaults'),
  clientCase('tls', 'produce', 'franz-go', 'no-fsync'),
  clientCase('tls', 'consume', 'franz-go'),
  clientCase('three', 'produce', 'java', 'defaults'),
  ...MODES.map((mode) => clientCase('three', 'produce', 'franz-go', mode)),
  clientCase('three', 'consume', 'franz-go'),
]

/** Whether Milena waits for the disk in this case, so that the disk's own limit belongs beside it. */
export function isDurable(each: Case): boolean {
  return each.action === 'latency' || (each.action === 'produce' && each.mode !== 'no-fsync')
}
