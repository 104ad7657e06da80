// A broker of the mirror's benchmark, with a client.

import { callMirrors } from '../../client/admin/mirrors.ts'
import { listOffsets } from '../../client/admin/offsets.ts'
import { findTopics } from '../../client/admin/topics.ts'
import { parseBootstrap } from '../../client/connection/bootstrap.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import { realHost } from '../../host/real/host.ts'
import { BrokerProcess, type Kind } from '../load/broker.ts'

export const MIRROR = 'move'
export const RECORD_SIZE = 1000
export const MB = 1e6
export const WAIT_LIMIT_MS = 600_000
const host = realHost({ logLevel: 'error' })

export interface Node {
  readonly broker: BrokerProcess
  readonly client: WireClient
}

export async function withNode<Result>(kind: Kind, work: (node: Node) => Promise<Result>): Promise<Result> {
  const broker = await BrokerProcess.started(kind)
  const client = new WireClient(host, { bootstrap: parseBootstrap(broker.bootstrap)! })
  try {
    return await work({ broker, client })
  } finally {
    client.close()
    await broker.stop('SIGKILL')
    await broker.dispose()
  }
}

export async function createMirror(source: Node, target: Node, topic: string): Promise<void> {
  const settings = { source: [source.broker.bootstrap], topics: [topic] }
  await callMirrors(target.client, 'create', { name: MIRROR, settings, login: {} })
}

/** The records that a consumer can read. A topic that does not exist has none. */
export async function recordCount({ client }: Node, topic: string): Promise<number> {
  const [found] = await findTopics(client, [topic])
  const ends = await listOffsets(client, found?.partitions ?? [], 'latest')
  return ends.reduce((sum, { offset }) => sum + Number(offset ?? 0), 0)
}
