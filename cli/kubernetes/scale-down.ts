// The steps before and after a StatefulSet of brokers shrinks. A node's id is the index of its pod.

import { describeCluster, unregisterBroker } from '../../client/admin/cluster.ts'
import { listTopics } from '../../client/admin/topics.ts'
import { describeVoters } from '../../client/admin/voters.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { Retries } from '../../client/retries.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { drainBroker } from '../commands/cluster-plans.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { readObject } from './api.ts'

export interface Scale {
  readonly statefulSet: string
  /** How many brokers remain. */
  readonly replicas: number
  readonly throttle?: number
  /** The brokers will keep the metadata themselves. */
  readonly voters?: boolean
  /** Those of the chart's values `tls` and `sasl` that are on only by default. */
  readonly unchosen?: readonly string[]
}

/** A topic that is created during a drain can get replicas on a leaving broker, which takes a further round. */
const MAX_DRAIN_ROUNDS = 5
/** Fewer pods could not hold the replicas of the internal topics either. */
const MIN_VOTERS = 3
const STOP_LIMIT_MS = 600_000
/** Long enough for a failover during a rolling update. */
const REACH_LIMIT_MS = 30_000

/** Unless brokers are leaving, this does not connect to them, so that an upgrade can repair a cluster that is down. */
export async function drainLeaving(context: Context, scale: Scale): Promise<void> {
  const properties = (await readObject('configmaps', scale.statefulSet))?.data?.['server.properties'] ?? ''
  if (scale.voters) refuseSeparateEtcd(properties)
  refuseLockout(properties, scale)
  const current = (await readObject('statefulsets', scale.statefulSet))?.spec.replicas ?? 0
  if (current <= scale.replicas) return context.output.note('No broker is leaving.')
  const client = await context.kafka()
  const ids = await leavingIds(client, scale)
  await refuseVoters(client, scale, ids)
  await drainAll(context, scale, ids)
}

/** The upgrade would remove the chart's etcd, and the brokers would wait for metadata that they cannot reach. */
function refuseSeparateEtcd(properties: string): void {
  if (!/^milena\.etcd\.endpoints=/m.test(properties)) return
  throw new CommandFailure(
    'this release keeps its metadata in a separate etcd',
    ExitCode.FAILED,
    'First move it to voters with the chart of 0.8; see Moving from a separate etcd in docs/guides/upgrade.md.',
  )
}

/** The clients' port has one protocol, so a client that lacks TLS or a login fails as soon as the pods restart. */
function refuseLockout(properties: string, { unchosen = [] }: Scale): void {
  const protocol = /protocol\.map=CLIENT:(\w+)/.exec(properties)?.[1]
  if (protocol === undefined) return
  const lacking = unchosen.filter((value) => !protocol.includes(value === 'tls' ? 'SSL' : 'SASL'))
  if (lacking.length === 0) return
  const values = lacking.map((value) => `${value}.enabled`).join(' and ')
  throw new CommandFailure(
    `this release runs without ${values}, and the default would lock its clients out`,
    ExitCode.FAILED,
    'Choose false to keep them working, or true when they are ready; see Security in docs/guides/kubernetes.md.',
  )
}

/** A voter whose pod is gone would still count for the majority. */
async function refuseVoters(client: KafkaClient, { replicas }: Scale, leaving: readonly number[]): Promise<void> {
  const ids = (await describeVoters(client)).map(({ id }) => id).filter((id) => leaving.includes(id))
  if (ids.length === 0) return
  const hint =
    replicas < MIN_VOTERS
      ? `A cluster of voters keeps at least ${MIN_VOTERS} pods.`
      : 'Remove each of them with milena cluster voters remove, and upgrade again.'
  throw new CommandFailure(`these voters would stop for good: ${ids.join(', ')}`, ExitCode.FAILED, hint)
}

/** This runs after every upgrade, so a cluster that is down is no failure: the next upgrade does the work. */
export async function unregisterLeft(context: Context, scale: Scale): Promise<void> {
  const client = await context.kafka()
  const ids: number[] = await leavingIds(client, scale).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error
    context.output.warn(`could not look for brokers that have left: ${error.message}`)
    return []
  })
  const stopping = new Retries(client.host, STOP_LIMIT_MS)
  while (ids.length > 0 && (await brokersOf(client)).some(({ id, isFenced }) => ids.includes(id) && !isFenced)) {
    if (!(await stopping.wait())) throw new CommandFailure(`not all of the brokers ${ids.join(', ')} have stopped`)
  }
  await drainAll(context, scale, ids)
  for (const id of ids) {
    await unregisterBroker(client, id)
    context.output.note(`Unregistered broker ${id}.`)
  }
}

async function brokersOf(client: KafkaClient) {
  const isLost = (error: unknown) => error instanceof ClientError && error.isConnectionLoss
  return (await new Retries(client.host, REACH_LIMIT_MS).run(isLost, () => describeCluster(client))).brokers
}

/** The host name tells the StatefulSet's brokers from others that have joined the cluster. */
async function leavingIds(client: KafkaClient, { statefulSet, replicas }: Scale): Promise<number[]> {
  return (await brokersOf(client))
    .filter(({ id, host }) => nodeOf(id) >= replicas && host.startsWith(`${statefulSet}-${nodeOf(id)}.`))
    .map(({ id }) => id)
}

export async function drainAll(context: Context, { throttle }: Pick<Scale, 'throttle'>, ids: number[]): Promise<void> {
  const client = await context.kafka()
  for (let round = 0; ids.length > 0; round++) {
    const partitions = (await listTopics(client, { includeInternal: true })).flatMap((topic) => topic.partitions)
    const holders = ids.filter((id) => partitions.some(({ replicas }) => replicas.includes(id)))
    if (holders.length === 0) return
    if (round === MAX_DRAIN_ROUNDS) throw new CommandFailure(`brokers ${holders.join(', ')} keep getting replicas`)
    for (const id of holders) {
      await drainBroker(context, id, ids, throttle)
      if (context.exitCode !== ExitCode.OK) throw new CommandFailure(`broker ${id} is not drained`, context.exitCode)
    }
  }
}
