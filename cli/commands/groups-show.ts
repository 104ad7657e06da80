// milena groups list and milena groups describe.

import { type Command, Option } from 'commander'
import { describeGroup, listGroups } from '../../client/admin/groups.ts'
import {
  type GroupLag,
  groupLag,
  groupLags,
  isCaughtUp,
  lagByTopic,
  type PartitionLag,
  type TotalLag,
} from '../../client/admin/lag.ts'
import { type BlockingTransaction, blockingTransactions, type Place } from '../../client/admin/transactions.ts'
import { byTopic } from '../../client/partitions.ts'
import type { GroupType } from '../../protocol/group-types.ts'
import { GROUP_TYPES } from '../../protocol/group-types.ts'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import type { Output } from '../output/output.ts'
import type { Column } from '../output/table.ts'
import { reportErrors } from './partial-failure.ts'
import { QueueNames } from './queue-resources.ts'
import { showOrWatch, type WatchOptions, watchable } from './watch.ts'

interface ListOptions extends WatchOptions {
  readonly type?: GroupType
  readonly state?: string
  readonly lag?: boolean
  readonly queues?: boolean
}

export function registerList(command: Command, context: Context): void {
  examples(watchable(command), 'milena groups list --lag', 'milena groups list --type share --state empty --json')
    .description('List groups')
    .argument('[text]', 'Only those whose id contains this')
    .addOption(new Option('--type <type>', 'Only those of this type').choices(GROUP_TYPES))
    .option('--state <state>', 'Only those in this state, such as stable or empty')
    .option('-l, --lag', 'Add the total lag, and the topics')
    .option('--queues', 'List the groups of queues one by one, instead of counting them for each queue')
    .action((text: string | undefined, options: ListOptions) =>
      showOrWatch(context, options, () => list(context, text ?? '', options)),
    )
}

export function registerDescribe(command: Command, context: Context): void {
  examples(watchable(command), 'milena groups describe billing', 'milena groups describe billing --watch')
    .description("Show a group's members, offsets and lag")
    .argument('<group>')
    .action((id: string, options: WatchOptions) => showOrWatch(context, options, () => describe(context, id)))
}

const errorsOf = ({ error, partitions }: GroupLag) => [error, ...partitions.map((one) => one.error)]

/** A sum that leaves partitions out is marked as a lower bound. */
const lagCell = ({ lag, lagComplete = true }: { [Key in keyof TotalLag]?: TotalLag[Key] | undefined }) =>
  lagComplete || lag == null ? lag : `>=${lag}`

const CAUGHT_UP = 'Nothing is left to read: the lag counts transaction markers, and aborted or compacted records.'
const INCOMPLETE = 'A lag of >=N or - leaves out partitions that have no commit or are offline.'

async function list(context: Context, text: string, options: ListOptions) {
  const { output } = context
  const client = await context.kafka()
  const { groups: all, failures } = await listGroups(client)
  const names = await QueueNames.of(
    context,
    all.map(({ id }) => id),
  )
  const groups = all.filter(
    ({ id, type, state }) =>
      names.matches(id, text) &&
      type === (options.type ?? type) &&
      state.toLowerCase() === (options.state ?? state).toLowerCase(),
  )
  const lags = options.lag ? await groupLags(client, groups) : []
  const rows = groups.map((group, index) => {
    const found = lags[index]
    const topics = found && byTopic(found.partitions).map(([topic]) => topic)
    return { ...group, lag: found?.lag, lagComplete: found?.lagComplete, topics }
  })
  const topicNames = await QueueNames.of(
    context,
    rows.flatMap(({ topics }) => topics ?? []),
  )
  type Row = (typeof rows)[number]
  const nameColumn = ['GROUP', (row: Row) => row.id] as const
  const lagColumns: Column<Row>[] = [
    ['LAG', lagCell, 'right'],
    ['TOPICS', (row) => row.topics?.map((topic) => topicNames.label(topic))],
  ]
  const columns: Column<Row>[] = [
    nameColumn,
    ['TYPE', (row) => row.type],
    ['STATE', (row) => row.state],
    ...(options.lag ? lagColumns : []),
  ]
  const whenEmpty = all.length === 0 ? 'There are no groups.' : 'No group matches.'
  const isUnfolded = Boolean(options.queues || options.lag || text !== '')
  return () => {
    output.result(snakeCase(rows), () => {
      names.printFolded(output, { rows, columns, nameColumn, noun: 'groups', whenEmpty, isUnfolded })
      if (lags.some(({ lagComplete }) => !lagComplete)) output.note(INCOMPLETE)
    })
    reportErrors(context, [...failures.map(({ error }) => error), ...lags.flatMap(errorsOf)])
  }
}

async function describe(context: Context, id: string) {
  const { output } = context
  const client = await context.kafka()
  const group = await describeGroup(client, id)
  const lag = await groupLag(client, group, { inSeconds: true })
  const topics = lagByTopic(lag).map(({ own: _, ...total }) => total)
  const partitions = lag.partitions.map(({ topic, partition, offset, start, end, lag, lagSeconds, members }) => {
    const memberIds = members.map((member) => member.id)
    return { topic, partition, offset, startOffset: start, endOffset: end, lag, lagSeconds, memberIds }
  })
  const names = await QueueNames.of(context, [id, ...topics.map(({ topic }) => topic)])
  const age = ageText(lag.lagSeconds)
  const waiting = {
    caughtUp: isCaughtUp(lag),
    openTransactions: await blockingTransactions(client, group, lag.partitions),
  }
  const data = { ...group, lag: lag.lag, lagSeconds: lag.lagSeconds, lagComplete: lag.lagComplete, topics, partitions }
  return () => {
    output.result(snakeCase({ ...data, ...waiting }), () => {
      output.fields([
        ['Group', id],
        ...names.fields(id),
        ['Type', group.type],
        ['State', group.state],
        ['Members', group.members.length],
        ['Total lag', lagCell(lag)],
        ['Oldest unread', age && !lag.lagComplete ? `>=${age}` : age],
      ])
      if (!lag.lagComplete) output.note(INCOMPLETE)
      if (lag.lag && waiting.caughtUp) output.note(CAUGHT_UP)
      if (lag.partitions.length > 0) printPartitions(output, lag, names)
      if (waiting.openTransactions.length > 0)
        printTransactions(output, waiting.openTransactions, client.host.clock.now())
      if (group.members.length === 0) return
      output.line()
      output.table(group.members, [
        ['MEMBER', (member) => member.id],
        ['CLIENT', (member) => member.clientId],
        ['HOST', (member) => member.host],
        ['PARTITIONS', (member) => member.assignment.length],
      ])
    })
    reportErrors(context, errorsOf(lag))
  }
}

function printPartitions(output: Output, lag: GroupLag, names: QueueNames): void {
  const topics = lagByTopic(lag)
  type Row = Partial<Omit<PartitionLag, 'partition'> & TotalLag> & { readonly partition: number | 'total' }
  const rows = topics.flatMap(({ own, ...total }): Row[] =>
    topics.length > 1 && own.length > 1 ? [...own, { ...total, partition: 'total' }] : own,
  )
  output.line()
  output.table(rows, [
    ['TOPIC', (row) => row.topic && names.label(row.topic)],
    ['PARTITION', (row) => row.partition],
    ['OFFSET', (row) => row.offset, 'right'],
    ['END', (row) => row.end, 'right'],
    ['LAG', lagCell, 'right'],
    ['AGE', (row) => ageText(row.lagSeconds ?? null), 'right'],
    ['CLIENT', (row) => row.members?.map(({ clientId }) => clientId)],
  ])
}

const placeText = ({ topic, partition, awaits }: Place) =>
  `${topic}-${partition}${awaits === 'offset' ? ':pending-offset' : ''}`

function printTransactions(output: Output, transactions: readonly BlockingTransaction[], nowMs: number): void {
  const secondsSince = (time: number | null) => (time === null ? null : Math.max(0, Math.round((nowMs - time) / 1000)))
  output.line()
  output.table(transactions, [
    ['OPEN-TRANSACTION', (one) => one.transactionalId],
    ['PRODUCER', (one) => one.producerId, 'right'],
    ['AGE', (one) => ageText(secondsSince(one.startTime)), 'right'],
    ['HOLDS-BACK', (one) => one.partitions.map(placeText)],
  ])
}

/** The two largest units: `45s`, `3m20s`, `2d4h`. */
function ageText(seconds: number | null): string | null {
  if (seconds === null) return null
  const [minutes, hours, days] = [Math.floor(seconds / 60), Math.floor(seconds / 3600), Math.floor(seconds / 86_400)]
  if (days > 0) return `${days}d${hours % 24}h`
  if (hours > 0) return `${hours}h${minutes % 60}m`
  return minutes > 0 ? `${minutes}m${seconds % 60}s` : `${seconds}s`
}
