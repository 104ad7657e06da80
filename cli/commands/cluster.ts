// milena cluster VERB: the brokers of a running cluster. Without a verb the command starts one (cli/cluster.ts).

import type { Command } from 'commander'
import { describeCluster, unregisterBroker } from '../../client/admin/cluster.ts'
import { describeLogDirs, type LogDir } from '../../client/admin/log-dirs.ts'
import { knownProblems } from '../../client/admin/problems.ts'
import { isOffline, isUnderReplicated, listTopics, type PartitionDescription } from '../../client/admin/topics.ts'
import { checkVoters, knownVoters, listedFaults, withFaults } from '../../client/admin/voters.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { formatAddress } from '../../host/network.ts'
import { isNamedBy } from '../../protocol/broker-ids.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { faultsOfBroker } from '../../protocol/problem-entries.ts'
import { sum } from '../../protocol/sum.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples, integer } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { countOf, sizeText } from '../output/units.ts'
import { registerCanStop } from './cluster-can-stop.ts'
import { registerConfirmClock } from './cluster-confirm-clock.ts'
import { registerElect } from './cluster-elect.ts'
import { registerMove } from './cluster-move.ts'
import { registerMoveFromEtcd } from './cluster-move-from-etcd.ts'
import { registerPlans } from './cluster-plans.ts'
import { registerReassignments } from './cluster-reassignments.ts'
import { registerVoters } from './cluster-voters.ts'
import { reportErrors } from './partial-failure.ts'

const LOCAL_CLUSTER_HELP = `
Without a verb, milena cluster runs several brokers on this machine:
  milena cluster [--nodes N] [--listen HOST:PORT] [--data DIR] [--metadata KIND] [FILE] [key=value ...]
milena --help describes these options.`

export function register(cluster: Command, context: Context): void {
  cluster.addHelpText('after', LOCAL_CLUSTER_HELP)

  examples(cluster.command('describe').alias('status'), 'milena cluster describe')
    .description('Show the brokers, what each holds, and the health of the partitions')
    .action(() => describe(context))

  registerPlans(cluster, context)
  registerConfirmClock(cluster, context)
  registerReassignments(cluster, context)
  registerCanStop(cluster, context)
  registerVoters(cluster, context)
  registerElect(cluster, context)
  registerMove(cluster, context)
  registerMoveFromEtcd(cluster, context)

  examples(destructive(cluster.command('unregister')), 'milena cluster unregister 4')
    .description('Remove a broker that is drained and stopped from the metadata')
    .argument('<node>', "The broker's id", integer(0))
    .action((id: number) => unregister(context, id))
}

async function allPartitions(client: KafkaClient): Promise<PartitionDescription[]> {
  return (await listTopics(client, { includeInternal: true })).flatMap(({ partitions }) => partitions)
}

const sizeOf = ({ replicas }: LogDir): number => sum(replicas.map(({ sizeBytes }) => sizeBytes))

async function describe(context: Context): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const { clusterId, brokers: registered } = await describeCluster(client)
  const liveIds = registered.filter(({ isFenced }) => !isFenced).map(({ id }) => id)
  const [topics, { logDirs, failures }, problems, checked] = await Promise.all([
    listTopics(client, { includeInternal: true }),
    describeLogDirs(client),
    knownProblems(client, liveIds),
    checkVoters(client, liveIds),
  ])
  const listed = problems instanceof ClientError ? [] : problems
  const quorum = listed.some(({ name }) => name === 'no_controller') ? [] : await knownVoters(client)
  const voterFaults = checked?.faults ?? listedFaults(listed)
  const voters = quorum instanceof ClientError || quorum.length < 2 ? null : withFaults(quorum, voterFaults)
  const partitions = topics.flatMap((topic) => topic.partitions)
  // Kafka before 4.0 does not list the brokers that are down, but their replicas name them.
  const ids = new Set([...registered.map(({ id }) => id), ...partitions.flatMap(({ replicas }) => replicas)])
  const brokers = [...ids]
    .sort((a, b) => a - b)
    .map((id) => {
      const { host = null, port = null, rack = null, isFenced = true } = registered.find((one) => one.id === id) ?? {}
      const dirs = logDirs.filter(({ brokerId }) => brokerId === id)
      const faults = isFenced || problems instanceof ClientError ? [] : faultsOfBroker(problems, id)
      return {
        id,
        host,
        port,
        rack,
        state: isFenced ? 'down' : faults.length > 0 ? 'unhealthy' : 'up',
        faults,
        leaders: partitions.filter(({ leader }) => leader === id).length,
        replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
        sizeBytes: dirs.length === 0 || dirs.some(({ isOffline }) => isOffline) ? null : sum(dirs.map(sizeOf)),
        logDirs: dirs.map((dir) => {
          const { path, isOffline: offline, totalBytes, usableBytes } = dir
          return { path, offline, sizeBytes: offline ? null : sizeOf(dir), totalBytes, usableBytes }
        }),
      }
    })
  const counts = {
    topics: topics.filter(({ isInternal }) => !isInternal).length,
    internalTopics: topics.filter(({ isInternal }) => isInternal).length,
    partitions: partitions.length,
    offlinePartitions: partitions.filter(isOffline).length,
    underReplicatedPartitions: partitions.filter(isUnderReplicated).length,
  }
  const freeOf = (dir: (typeof brokers)[number]['logDirs'][number]) =>
    dir.offline ? 'offline' : dir.usableBytes === null ? '-' : sizeText(dir.usableBytes)
  output.result(snakeCase({ clusterId, ...counts, brokers, ...(voters && { voters }) }), () => {
    output.fields([
      ['Cluster', clusterId],
      ['Topics', `${counts.topics}, and ${counts.internalTopics} internal`],
      ['Partitions', counts.partitions],
      ['Offline', counts.offlinePartitions],
      ['Under-replicated', counts.underReplicatedPartitions],
    ])
    output.line()
    output.table(brokers, [
      ['NODE', (row) => row.id],
      ['ADDRESS', ({ host, port }) => (host === null || port === null ? null : formatAddress({ host, port }))],
      ['RACK', (row) => row.rack],
      ['STATE', (row) => row.state],
      ['LEADERS', (row) => row.leaders],
      ['REPLICAS', (row) => row.replicas],
      ['SIZE', (row) => (row.sizeBytes === null ? null : sizeText(row.sizeBytes)), 'right'],
      ['FREE', (row) => row.logDirs.map(freeOf), 'right'],
    ])
    if (voters !== null) {
      output.line()
      output.line(`Voters: ${voters.map(({ id, state }) => `${id} (${state})`).join(', ')}`)
    }
    const unhealthy = brokers.filter(({ faults }) => faults.length > 0)
    if (unhealthy.length > 0) output.line()
    for (const { id, faults } of unhealthy) output.line(`Broker ${id} is unhealthy: ${faults.join('; ')}.`)
  })
  if (problems instanceof ClientError) output.warn(`the health of the brokers is unknown: ${problems.message}`)
  // Anybody may see the brokers; only their disks and their health need a permission.
  const errors = failures.map(({ error }) => error)
  const unexpected = errors.filter(({ errorCode }) => errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  if (unexpected.length < errors.length)
    output.warn('not authorized to see the log directories, or the health of the brokers')
  reportErrors(context, unexpected)
}

async function unregister(context: Context, id: number): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const isNamed = (brokerId: number) => isNamedBy(brokerId, id)
  const count = (await allPartitions(client)).filter(({ replicas }) => replicas.some(isNamed)).length
  if (count > 0) {
    const message = `broker ${id} holds ${countOf(count, 'replica')}; run milena cluster drain ${id}`
    const hint = 'If no node can take them, replace this one, or see docs/guides/replace.md#removing-a-node'
    throw new CommandFailure(message, ExitCode.FAILED, hint)
  }
  const brokers = (await describeCluster(client)).brokers.filter((one) => isNamed(one.id))
  if (brokers.length === 0) {
    const hint = 'On Apache Kafka this needs 4.0 or later, because earlier releases do not list stopped brokers.'
    throw new CommandFailure(`the cluster lists no broker ${id}`, ExitCode.NOT_FOUND, hint)
  }
  if (brokers.some(({ isFenced }) => !isFenced)) throw new CommandFailure(`broker ${id} is running; stop it first`)
  await context.confirm(`Remove broker ${id} from the cluster?`)
  if (!isDryRun) for (const broker of brokers) await unregisterBroker(client, broker.id)
  output.result({ id, dry_run: isDryRun }, `${isDryRun ? 'Would unregister' : 'Unregistered'} broker ${id}.`)
}
