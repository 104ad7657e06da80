// The guards against late messages, for ../cluster/break-rules.ts. Each names a case that fails without it, and
// every-message.test.ts runs those cases.

const CATALOG_LEADER = 'broker/coordinator/catalog/leader.ts'
const ISR = 'broker/replication/leader/isr.ts'
const PRODUCER_STATE = 'storage/producers/producer-state.ts'
const STATE_HANDLERS = 'broker/api/handlers/share/share-state.ts'

/** Another seed may not send the case's message. */
function guard(caseName: string, file: string, original: string, broken: string, seed = 1) {
  const test = 'test/sim/late-messages/every-message.test.ts'
  return { caseName, seed, file, original, broken, test, workloads: [], faults: [] }
}

export const LATE_MESSAGE_MUTATIONS = {
  "late: a follower's report from an earlier leader epoch commits nothing": guard(
    'divergence:unawareBack:amid:4>2 ReportDurable request#1',
    'broker/replication/follower/durable-reports.ts',
    'partition?.leaderEpoch !== leaderEpoch',
    'partition === undefined',
    2,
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
    'broker/controller/partitions/alter-partition.ts',
    'partitionEpoch < partition.partitionEpoch',
    'false',
  ),
  'late: a replaced group coordinator reports no offset': guard(
    'offsets:unaware:amid:none',
    'broker/coordinator/group/group-coordinator.ts',
    'confirmation === true || (await confirmation)',
    'true',
  ),
  'late: a replica that knows a later epoch does not confirm a leader': guard(
    'offsets:unaware:amid:none',
    'broker/replication/leader/leadership-check.ts',
    'response.leaderEpoch <= leaderEpoch',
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
  'late: a replaced group coordinator deletes no share state': guard(
    'shareOffsets/group:moved:amid:2>1 DeleteShareGroupState request#1',
    STATE_HANDLERS,
    'isSenderDeposed(metadata.image, request)',
    'false',
  ),
  'late: a replaced leader writes no delivery state': guard(
    'queue/messages/atLeader:unaware:amid:none',
    'broker/coordinator/share/share-state-events.ts',
    'fencingEpoch(machine, key, state) > leaderEpoch',
    'false',
  ),
  'late: a replaced leader does not refuse the handle of its successor': guard(
    'queue/messages/atLeader:unaware:amid:none',
    'broker/delivery/sessionless/settle.ts',
    'entry.leaderEpoch > share.leaderEpoch',
    'false',
  ),
  'late: a leader loads the delivery state again in a new epoch': guard(
    'queue/messages/atLeader:bounced:amid:none',
    'broker/delivery/share/share-partitions.ts',
    ' && partition.leaderEpoch === one.leaderEpoch',
    '',
  ),
  'late: a repeated write of the catalog is applied once': guard(
    'catalog:unawareBack:amid:4>2 WriteCatalog request#1',
    CATALOG_LEADER,
    'view.hasWrite(writeId)',
    'false',
  ),
  'late: a replaced leader of the catalog confirms no write': guard(
    'catalog:unaware:amid:none',
    CATALOG_LEADER,
    'partition.committedOffset <= lastOffset',
    'false',
  ),
  'late: a response with known records does not set a view of the catalog back': guard(
    'catalog:moved:amid:none',
    'broker/coordinator/catalog/follower.ts',
    'offset >= fromOffset',
    'true',
  ),
  'late: a replaced leader of the catalog creates no topic': guard(
    'catalog/queue:moved:amid:2>1 Envelope request#1',
    'broker/controller/channel.ts',
    'client !== undefined && !this.#senders',
    'false && !this.#senders',
  ),
}
