// Says beforehand what an exactly-once Flink job needs to start from its savepoint (commits/repeated-commit.ts).

import { fromBrokers } from '../../../client/admin/cluster.ts'
import { checked, responseError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import { FLINK_STEPS } from '../commits/repeated-commit.ts'
import { whyUnreadable } from '../problems.ts'

const SUBJECT = 'transactional ids'
/** The sink's prefix, the number of its subtask, and that of a checkpoint or of a place in its pool. */
const FLINK_ID = /.-\d+-\d+$/
/** A list silently leaves out what the login may not describe, but a request for an unused id is refused. */
const UNUSED_ID = 'milena-mirror-check'
const DENIED = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
/** Flink leaves a completed id behind at every checkpoint, so the whole list can be huge. */
const RUNNING = { stateFilters: ['Empty', 'Ongoing'], producerIdFilters: [] }

export async function checkFlinkJobs(client: KafkaClient, brokerIds: readonly number[]): Promise<MirrorFinding[]> {
  const { results, failures } = await fromBrokers(brokerIds, async (brokerId) => {
    const unused = await client.toBroker(brokerId, 'DescribeTransactions', { transactionalIds: [UNUSED_ID] })
    if (unused.transactionStates[0]?.errorCode === DENIED) throw responseError({ errorCode: DENIED }, SUBJECT)
    const { transactionStates } = checked(await client.toBroker(brokerId, 'ListTransactions', RUNNING), SUBJECT)
    return transactionStates.filter(({ transactionalId }) => FLINK_ID.test(transactionalId))
  })
  const [failure] = failures
  if (failure !== undefined) {
    const { error } = failure
    const reason =
      error.errorCode === DENIED
        ? 'the login lacks the right Describe on some of them'
        : whyUnreadable(error, 'DescribeTransactions or ListTransactions', 'Describe')
    const message =
      `${reason}, so a Flink job with exactly-once sinks can fail to start from its savepoint here. Stop it with a ` +
      `savepoint before a planned promotion, ${FLINK_STEPS}`
    return [{ level: 'warning', subject: SUBJECT, message }]
  }
  const message =
    'some look like exactly-once sinks of Flink. Stop those jobs with savepoints before a planned promotion, and ' +
    `start them here within a day, while the source and the mirror still exist. Otherwise ${FLINK_STEPS}`
  return results.length === 0 ? [] : [{ level: 'note', subject: SUBJECT, message }]
}
