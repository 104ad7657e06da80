// The two clusters of a simulated move, their topics, and how its clients outlast faults.

import { strict as assert } from 'node:assert'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { ClientError } from '../../../client/errors.ts'
import type { TopicPartition } from '../../../client/partitions.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { shuffled } from '../cluster/faults.ts'
import type { BurstPace } from '../cluster/pace.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

export interface World {
  readonly source: FaultyCluster
  readonly target: FaultyCluster
  readonly random: SeededRandom
  readonly pace: BurstPace
}

/** A group reads it. */
export const EVENTS = { topic: 'orders', partition: 0 }
export const TABLE = { topic: 'prices', partition: 0 }
/** Its oldest records are deleted again and again. */
export const TRIMMED = { topic: 'clicks', partition: 0 }
/** In some runs, the source gets these two while it is mirrored. */
export const ADDED = { topic: 'orders', partition: 1 }
export const LATE = { topic: 'late', partition: 0 }
/** In some runs, the source replaces its records. */
export const FRAGILE = { topic: 'fragile', partition: 0 }
export const GROUP = { id: 'readers', type: 'classic' } as const

const TIMEOUT_MS = 4000
const READING_APIS = /^(ApiVersions|Metadata|Fetch|OffsetFetch|FindCoordinator|List.*|.*Describe.*)$/

export const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

export const pause = ({ pace }: World) => new Promise<void>((resolve) => pace.later(resolve))

/** Repeats an operation until it succeeds. Each attempt may begin at another broker. */
export async function persist<Result>(
  world: World,
  cluster: FaultyCluster,
  operation: (client: WireClient) => Promise<Result>,
): Promise<Result> {
  for (; ; await pause(world)) {
    const bootstrap = shuffled(cluster.bootstrap, world.random)
    const client = new WireClient(cluster.clientHost, { bootstrap, timeoutMs: TIMEOUT_MS })
    try {
      return await operation(client)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      cluster.note(`a client retries: ${error.message}`)
    } finally {
      client.close()
    }
  }
}

/** Makes `persist` try again. */
export function retryUnless(holds: boolean, reason: string): asserts holds {
  if (!holds) throw new ClientError(ErrorCode.UNKNOWN_SERVER_ERROR, reason)
}

/** For `catch`: an earlier attempt has taken effect if the error matches. */
export const doneIf = (pattern: RegExp) => (error: Error) => {
  if (!pattern.test(error.message)) throw error
}

/** Fails the run if the target sends the source any request but one that reads. To be called before their starts. */
export function forbidWrites({ source, target }: World): void {
  const { network } = target.simulation
  const session = network.session.bind(network)
  const names = new Map(Object.entries(apis).map(([name, { key }]) => [key, name]))
  network.session = (host, machine) => {
    const own = session(host, machine)
    const connect: typeof own.connect = async (address, tls) => {
      const connection = await own.connect(address, tls)
      if (!target.machines.includes(machine) || !source.machines.includes(address.host)) return connection
      const write = connection.write.bind(connection)
      connection.write = (parts) => {
        const name = names.get(Buffer.concat(parts).readInt16BE(4)) ?? 'an unknown request'
        const message = `${machine} sends ${name} to the source`
        if (!READING_APIS.test(name)) target.watch(Promise.reject(new assert.AssertionError({ message })))
        return write(parts)
      }
      return connection
    }
    return { ...own, connect }
  }
}
