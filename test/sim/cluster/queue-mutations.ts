// The promises of a queue through a change of leader. The checks are in ../queues/history.ts.

const FAILOVERS = ['outage', 'blackout', 'partition']
const STORED_RUNS = 'broker/delivery/share/stored-runs.ts'

function inQueue(file: string, original: string, broken: string) {
  return { file, original, broken, workloads: ['queue'], faults: FAILOVERS }
}

export const QUEUE_MUTATIONS = {
  'queue: a send succeeds only if its messages are stored': inQueue(
    'service/queues/send.ts',
    'if (errorCode === ErrorCode.NONE) return null',
    'return null',
  ),
  'queue: a message waits for the earlier ones of its key': inQueue(
    'broker/delivery/share/key-order.ts',
    'if (!isCompleted(run)) return Math.max(from, run.first)',
    'if (isAvailable(run)) return Math.max(from, run.first)',
  ),
  'queue: a retry delay survives its leader': inQueue(
    STORED_RUNS,
    'run.isWaiting = leftMs > 0',
    'run.isWaiting = false',
  ),
  'queue: a long lock survives its leader': inQueue(STORED_RUNS, 'run.isLockKept || ', ''),
  'queue: the count of attempts survives its leader': inQueue(
    STORED_RUNS,
    'run.revision = attempt.revision',
    'run.revision = attempt.revision; run.deliveryCount = 0',
  ),
  'queue: a confirmed success survives its leader': inQueue(
    STORED_RUNS,
    'if (state.isTerminal(run.state)) return plainBatch(run)',
    'if (state.isTerminal(run.state)) return { ...plainBatch(run), deliveryState: state.AVAILABLE }',
  ),
  'queue: a new leader knows the de-duplication ids': inQueue(
    'broker/delivery/deduplication/partition-ids.ts',
    'if (stamp === null || stamp.sentAtMs <= expiredUntilMs) continue',
    'continue',
  ),
}
