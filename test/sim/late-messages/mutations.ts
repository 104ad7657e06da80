// The guards against late messages, for ../cluster/break-rules.ts. Each names a case that fails without it, and
// every-message.test.ts runs those cases.

const ISR = 'broker/replication/leader/isr.ts'
const PRODUCER_STATE = 'storage/producers/producer-state.ts'
const STATE_HANDLERS = 'broker/api/handlers/share/share-state.ts'

function guard(caseName: string, file: string, original: string, broken: string) {
  const test = 'test/sim/late-messages/every-message.test.ts'
  return { caseName, file, original, broken, test, workloads: [], faults: [] }
}

export const LATE_MESSAGE_MUTATIONS = {
  "late: a follower's report from an earlier leader epoch commits nothing": guard(
    'divergence:unawareBack:amid:4>2 ReportDurable request#1',
    'broker/replication/follower/durable-reports.ts',
    'partition?.leaderEpoch !== leaderEpoch',
    'partition === undefined',
  ),
  "late: a leader forgets its followers' offsets in a new epoch": guard(
    'records:bounced:amid:none',
    ISR,
    '      this.#followers = NO_FOLLOWERS\n',
    '',
  ),
  'late: a replaced leader calls no offset out of range': guard(
    'records:unaware:amid:none',
    'broker/data/fetch/fetch-service.ts',
    'if (confirming !== null) fetch.holdUntil(confirming)',
    '',
  ),
  'late: the response to an earlier proposal does not change the ISR': guard(
    'isr:followerWiped:amid:1>2 AlterPartition response#1',
    ISR,
    'this.#pending?.proposal !== proposal || this.members',
    'this.members',
  ),
  'late: the controller refuses a proposal that was overtaken': guard(
    'isr:timedOut:amid:2>1 AlterPartition request#1',
    'broker/controller/alter-partition.ts',
    'partitionEpoch < partition.partitionEpoch',
    'false',
  ),
  'late: a replaced group coordinator reports no offset': guard(
    'offsets:unaware:amid:none',
    'broker/coordinator/group/group-coordinator.ts',
    'confirmation === true || (await confirmation)',
    'true',
  ),
  'late: a deletion that was sent to an earlier leadership keeps newer share state': guard(
    'shareOffsets/state:unawareBack:amid:1>2 DeleteShareGroupState request#1',
    STATE_HANDLERS,
    'addressedEpochs(request)[0]',
    'undefined',
  ),
  'late: a marker that was sent to an earlier leadership does not end the next transaction': guard(
    'transactions/records/old/same:unawareBack:amid:1>2 WriteTxnMarkers request#1',
    'broker/api/handlers/transactions/write-txn-markers.ts',
    'isLate ?',
    'false ?',
  ),
  "late: a replaced coordinator's marker does not end the next transaction": guard(
    'transactions/coordinator/old/same:moved:amid:2>1 WriteTxnMarkers request#1',
    PRODUCER_STATE,
    'marker.coordinatorEpoch < entry.coordinatorEpoch',
    'false',
  ),
  'late: a repeated marker does not end a transaction of its own producer epoch': guard(
    'transactions/records/new/same:timedOut:amid:1>2 WriteTxnMarkers request#1',
    'broker/coordinator/transaction/marker-writer.ts',
    'isLate ?',
    'false ?',
  ),
  "late: a fenced producer's marker does not end its successor's transaction": guard(
    'transactions/records/new/restarted:timedOut:amid:1>2 WriteTxnMarkers request#1',
    PRODUCER_STATE,
    'batch.batchProducerEpoch(view, position)\n    if (epoch < entry.epoch)',
    'batch.batchProducerEpoch(view, position)\n    if (false)',
  ),
  'late: a verification opens no transaction behind its marker': guard(
    'transactions/coordinator/old/impatient:moved:amid:2>1 AddPartitionsToTxn response#1',
    'broker/coordinator/transaction/verifier.ts',
    'markerOffset === undefined || markerOffset < startOffset',
    'true',
  ),
}
