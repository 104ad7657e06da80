// milena cluster voters: lists the voters of a running cluster, and changes them after checking that this is safe.

import type { Command } from 'commander'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { addVoter, type Controllers, describeControllers, removeVoter } from '../../client/admin/voter-changes.ts'
import { checkVoters, describeVoters, withFaults } from '../../client/admin/voters.ts'
import { hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type Address, formatAddress } from '../../host/network.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { destructive, examples, integer } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import { countOf } from '../output/units.ts'

/** A node tells the voters of itself within a second or two of its start. */
const OBSERVER_WAIT_MS = 5000
/** A new controller completes a change at its next poll of the voters. */
const LATE_CHANGE_WAIT_MS = 5000
const POLL_MS = 250
const GUIDE = 'docs/guides/replace.md'

export function registerVoters(cluster: Command, context: Context): void {
  const voters = cluster.command('voters').description('List, add and remove the voters')
  examples(voters.command('list', { isDefault: true }), 'milena cluster voters')
    .description('Show the voters, and the controllers that could be added')
    .action(() => list(context))
  examples(destructive(voters.command('add')), 'milena cluster voters add 4')
    .description('Make a running node with the role controller a voter')
    .argument('<node>', "The node's id", integer(0))
    .option('--address <host:port>', "The node's controller listener, which only Apache Kafka needs", parseAddress)
    .action((id: number, { address }: { address?: Address }) => add(context, id, address))
  examples(destructive(voters.command('remove')), 'milena cluster voters remove 1 --dry-run')
    .description('Remove a voter, whether it runs or not, if the others are a majority without it')
    .argument('<node>', "The voter's id", integer(0))
    .action((id: number) => remove(context, id))
}

function parseAddress(text: string): Address {
  const { hostname = '', port = '' } = URL.parse(`kafka://${text}`) ?? {}
  if (hostname === '' || port === '') throw new CommandFailure(`'${text}' is not HOST:PORT`, ExitCode.USAGE)
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port) }
}

/** Where the brokers can test a voter, the test alone decides, because a new controller has not heard from all yet. */
async function statesOf(client: KafkaClient) {
  const [described, checked] = await Promise.all([
    describeVoters(client),
    liveBrokerIds(client).then((ids) => checkVoters(client, ids)),
  ])
  const tested = described.map((voter) =>
    voter.state === 'down' && checked?.ids.includes(voter.id) ? { ...voter, state: 'follower' as const } : voter,
  )
  return withFaults(tested, checked?.faults ?? [])
}

async function list(context: Context): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const [{ voters, observers }, states] = await Promise.all([describeControllers(client), statesOf(client)])
  const rows = [...voters, ...observers].map(({ id, directoryId, endpoint }) => ({
    id,
    address: endpoint && formatAddress(endpoint),
    state: states.find((voter) => voter.id === id)?.state ?? 'observer',
    directoryId,
  }))
  output.result(snakeCase({ controllers: rows }), () => {
    output.table(rows, [
      ['NODE', (row) => row.id],
      ['ADDRESS', (row) => row.address],
      ['STATE', (row) => row.state],
      ['DIRECTORY', (row) => row.directoryId],
    ])
  })
}

async function add(context: Context, id: number, address: Address | undefined): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const { clock } = client.host
  const isIn = (all: Controllers['voters']) => all.find((one) => one.id === id)
  let found = await describeControllers(client)
  for (const untilMs = clock.monotonic() + OBSERVER_WAIT_MS; !isIn([...found.voters, ...found.observers]);) {
    if (clock.monotonic() >= untilMs) {
      const restart = found.voters.length === 1 ? ' A single controller has to restart with its address too.' : ''
      const hint = `Start it with the role controller and the voters' addresses.${restart} See ${GUIDE}.`
      throw new CommandFailure(`no node ${id} has connected to the voters`, ExitCode.NOT_FOUND, hint)
    }
    await client.sleep(POLL_MS, context.interruption())
    found = await describeControllers(client)
  }
  const voterIds = [...new Set([...found.voters.map((voter) => voter.id), id])].sort((a, b) => a - b)
  const result = { id, voters: voterIds, dry_run: isDryRun }
  if (isIn(found.voters)) return output.result(result, `Node ${id} is a voter already.`)
  if (voterIds.length === 2) {
    output.warn('Two voters stop when either one fails, so add a third at once.')
    await context.confirm(`Add voter ${id}?`)
  }
  const endpoint = { name: found.voters[0]?.endpoint?.name ?? '', host: '', port: 0, ...address }
  const added = { id, directoryId: isIn(found.observers)!.directoryId!, endpoint }
  if (!isDryRun) await addPresentDisk(client, added).catch((error) => awaitLateChange(context, error, id, true))
  output.result(result, `${isDryRun ? 'Would add' : 'Added'} voter ${id}. ${outcomeText(voterIds, isDryRun)}`)
}

/** The controller lists a node with its former disk until the node has announced the new one. */
async function addPresentDisk(client: KafkaClient, voter: Parameters<typeof addVoter>[1]): Promise<void> {
  try {
    await addVoter(client, voter)
  } catch (error) {
    const { observers } = await describeControllers(client)
    const directoryId = observers.find(({ id }) => id === voter.id)?.directoryId ?? voter.directoryId
    if (directoryId === voter.directoryId) throw error
    await addVoter(client, { ...voter, directoryId })
  }
}

async function remove(context: Context, id: number): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const [{ voters, observers }, states] = await Promise.all([describeControllers(client), statesOf(client)])
  // An observer may be joining, which its removal cancels.
  const named = [...voters, ...observers].find((one) => one.id === id)
  if (named === undefined) throw new CommandFailure(`node ${id} is no voter`, ExitCode.NOT_FOUND)
  const rest = states.filter((voter) => voter.id !== id)
  if (rest.length === 0) throw new CommandFailure(`node ${id} is the only voter; add another first`)
  const downIds = rest.flatMap((voter) => (voter.state === 'down' ? voter.id : []))
  // The others commit the removal, so they have to be a majority of all voters.
  if (downIds.length > 0 && 2 * (rest.length - downIds.length) <= voters.length) {
    const hint = `Start or remove the voters that are down first: ${downIds.join(', ')}.`
    throw new CommandFailure(`without voter ${id}, the voters would have no majority`, ExitCode.FAILED, hint)
  }
  if (2 * (downIds.length + 1) >= rest.length) {
    output.warn('The remaining voters would not survive the loss of one. To replace a voter, add the new one first.')
  }
  await context.confirm(`Remove voter ${id}?`)
  try {
    if (!isDryRun) await removeVoter(client, id, named.directoryId)
  } catch (error) {
    if (!voters.includes(named)) throw error
    await awaitLateChange(context, error, id, false)
  }
  const voterIds = rest.map((voter) => voter.id)
  const text = `${isDryRun ? 'Would remove' : 'Removed'} voter ${id}. ${outcomeText(voterIds, isDryRun)}`
  output.result({ id, voters: voterIds, dry_run: isDryRun }, text)
}

/** A change goes on after its request has timed out, as under a new controller. Throws `error` unless it ends. */
async function awaitLateChange(context: Context, error: unknown, id: number, shouldVote: boolean): Promise<void> {
  if (!hasCode(error, ErrorCode.REQUEST_TIMED_OUT)) throw error
  const client = await context.kafka()
  const untilMs = client.host.clock.monotonic() + LATE_CHANGE_WAIT_MS
  while ((await describeVoters(client)).some((voter) => voter.id === id) !== shouldVote) {
    if (client.host.clock.monotonic() >= untilMs) throw error
    await client.sleep(POLL_MS, context.interruption())
  }
}

function outcomeText(voterIds: readonly number[], isDryRun: boolean): string {
  return `The cluster ${isDryRun ? 'would have' : 'has'} ${countOf(voterIds.length, 'voter')}: ${voterIds.join(', ')}.`
}
