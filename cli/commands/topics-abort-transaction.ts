// milena topics abort-transaction: ends a transaction that is open in a partition, and that no coordinator will end.
// It uses only Kafka's requests (KIP-664).

import type { Command } from 'commander'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { describeTopic, selectPartitions } from '../../client/admin/topics.ts'
import { transactionsAt, writesTo } from '../../client/admin/transactions.ts'
import { checked, hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { TRANSACTION_TOPIC } from '../../protocol/internal-topics.ts'
import type { Context } from '../context.ts'
import { CommandFailure } from '../failure.ts'
import { destructive, duration, examples, integer, once } from '../options.ts'

/** The default of transaction.max.timeout.ms. */
const IDLE_MS = 900_000

interface AbortOptions {
  readonly partition: number
  readonly idle?: number
}

export function registerAbortTransaction(command: Command, context: Context): void {
  examples(destructive(command), 'milena topics abort-transaction orders --partition 0 --dry-run')
    .description('Abort the oldest open transaction of a partition, if it hangs')
    .argument('<topic>')
    .requiredOption('-p, --partition <number>', 'The partition whose consumers are held up', once(integer(0)))
    .option('--idle <duration>', 'How long its producer must not have written (default: 15m)', duration)
    .action((topic: string, options: AbortOptions) => abort(context, topic, options))
}

async function abort(context: Context, topic: string, { partition, idle = IDLE_MS }: AbortOptions): Promise<void> {
  const { output, isDryRun } = context
  const client = await context.kafka()
  const name = `${topic}-${partition}`
  const { leader } = selectPartitions(await describeTopic(client, topic), [partition])[0]!
  if (leader === null) throw new CommandFailure(`${name} has no leader; see milena cluster elect --unclean --dry-run`)
  const topics = [{ name: topic, partitionIndexes: [partition] }]
  const findOldest = async () => {
    const response = await client.toBroker(leader, 'DescribeProducers', { topics })
    const { activeProducers } = checked(response.topics[0]?.partitions[0], name)
    const open = activeProducers.filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0n)
    return open.sort((left, right) => Number(left.currentTxnStartOffset - right.currentTxnStartOffset))[0]
  }
  const oldest = await findOldest()
  const result = { topic, partition, offset: oldest?.currentTxnStartOffset ?? null, dry_run: isDryRun }
  if (oldest === undefined) return output.result(result, `${name} has no open transaction.`)
  const { producerId, producerEpoch, currentTxnStartOffset: offset, lastTimestamp } = oldest
  const subject = `the transaction of producer ${producerId} at offset ${offset} of ${name}`
  if (await isCoordinated(client, producerId, topic, partition)) {
    throw new CommandFailure(`${subject} does not hang: its coordinator will end it`)
  }
  if (idle > 0 && client.host.clock.now() - Number(lastTimestamp) < idle) {
    throw new CommandFailure(`${subject} has recent records; if you are sure that it hangs, add --idle 0s`)
  }
  const loss = `${subject}, even if it was committed elsewhere`
  if (isDryRun) return output.result(result, `Would abort: ${loss}.`)
  await context.confirm(`Abort ${loss}?`)
  const current = await findOldest()
  if (current?.currentTxnStartOffset !== offset || current.lastTimestamp !== lastTimestamp) {
    throw new CommandFailure(`nothing was aborted, because ${subject} has changed; run the command again`)
  }
  const coordinatorEpoch = Math.max(0, oldest.coordinatorEpoch)
  const markers = [{ producerId, producerEpoch, coordinatorEpoch, transactionResult: false, topics }]
  const response = await client.toBroker(leader, 'WriteTxnMarkers', { markers }, { maxVersion: 1 })
  checked(response.markers[0]?.topics[0]?.partitions[0], name)
  output.result(result, `Aborted ${subject}.`)
}

/** Rejects unless every coordinator responds. */
async function isCoordinated(client: KafkaClient, producerId: bigint, topic: string, partition: number) {
  const states = await describeTopic(client, TRANSACTION_TOPIC).catch((error: unknown) => {
    if (!hasCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
  })
  if (states?.partitions.some(({ leader }) => leader === null)) {
    throw new CommandFailure(`a partition of ${TRANSACTION_TOPIC} has no leader; recover that first`)
  }
  for (const id of await liveBrokerIds(client)) {
    if ((await transactionsAt(client, id, [producerId])).some((one) => writesTo(one, { topic, partition }))) return true
  }
  return false
}
