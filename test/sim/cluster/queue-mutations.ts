// The promises of a queue through a change of leader. The checks are in ../queues/history.ts.

const FAILOVERS = ['outage', 'blackout', 'partition']
const IN_FLIGHT = 'broker/delivery/share/in-flight/in-flight-records.ts'
const OUTBOX = 'broker/delivery/share/dead-letters/outbox.ts'
const PARTITION = 'broker/delivery/share/share-partition.ts'
const RESTORED = 'broker/delivery/share/in-flight/restored-attempts.ts'
const STATE_EVENTS = 'broker/coordinator/share/share-state-events.ts'

function inQueue(file: string, original: string, broken: string) {
  return { file, original, broken, workloads: ['queue'], faults: FAILOVERS }
}

function inLetters(file: string, original: string, broken: string) {
  return { ...inQueue(file, original, broken), test: 'test/sim/queues/dead-letters.slow.ts' }
}

function inSchedules(broken: string) {
  const mutation = inQueue('service/queues/schedules/sender.ts', 'keys, isStored)', broken)
  return { ...mutation, test: 'test/service/queues/schedules.slow.ts' }
}

function inExpiry(file: string, original: string, broken: string) {
  return { ...inQueue(`broker/delivery/share/${file}`, original, broken), workloads: ['expiry'] }
}

function inResults(file: string, original: string, broken: string) {
  return { ...inQueue(file, original, broken), workloads: ['results'] }
}

export const QUEUE_MUTATIONS = {
  'results: their topic is fsynced': {
    ...inResults(
      'service/queues/reconcile/resources.ts',
      'MAX_LARGE_BATCH_SIZE, true)',
      'MAX_LARGE_BATCH_SIZE, false)',
    ),
    faults: ['blackout'],
  },
  'results: no job is done without its result': inResults(
    OUTBOX,
    'if (await this.#isStored(isHeld',
    'if (isHeld || await this.#isStored(isHeld',
  ),
  'results: a job whose result is stored does not run again': inResults(
    OUTBOX,
    'token.slice(FINISHING.length)',
    'token',
  ),
  'expiry: the count survives its leader': inExpiry(
    'expiry/removal-tracker.ts',
    '= stored ?? (isExpiring',
    '= (isExpiring',
  ),
  'expiry: a message behind a locked one is counted once': inExpiry(
    'expiry/removal-tracker.ts',
    'return this.#unsavedBatches',
    'return []',
  ),
  'expiry: retention waits until the groups have counted': inExpiry(
    'expiry/expiry-watch.ts',
    'isOld || config.isTiered',
    'false',
  ),
  'expiry: a retry becomes a dead letter': inExpiry(
    'in-flight/in-flight-records.ts',
    'makesLetters && was',
    'false && was',
  ),
  'schedules: a message that may be stored is not sent again': inSchedules('keys, false)'),
  'schedules: a message that may be lost is sent again': inSchedules('keys, true)'),
  'letters: a copy that may be stored is not repeated': {
    ...inQueue(OUTBOX, 'await this.#parts.copySender.close(token)', 'false'),
    workloads: ['share', 'queue'],
  },
  'letters: a copy is found after its producer has expired': inLetters(
    'broker/delivery/copy/target.ts',
    'hasBatch(slices, token)',
    'false',
  ),
  'letters: retention waits for a dead letter': inLetters(
    'storage/log/removal/log-retention.ts',
    ', heldOffset(log)',
    '',
  ),
  'letters: a dead letter queue that is created again gets them': inLetters(
    'service/queues/reconcile/apply.ts',
    'await keepReferences(services, queue)',
    'void 0',
  ),
  'retention: a message stays until every group is done with it': {
    ...inQueue('service/queues/retention/trimmer.ts', 'Math.min(end, ...groupIds', 'Math.max(0, ...groupIds'),
    workloads: ['expiry'],
  },
  'queue: a send succeeds only if its messages are stored': inQueue(
    'service/queues/send.ts',
    'await services.producer.send(name, index, records)',
    '(services.producer.send(name, index, records), { errorCode: 0, baseOffset: 0 })',
  ),
  'queue: a message waits for the earlier ones of its key': inQueue(
    'broker/delivery/share/order/keyed-reads.ts',
    'if (!isCompleted(run)) return Math.max(from, run.first)',
    'if (isAvailable(run)) return Math.max(from, run.first)',
  ),
  'queue: a delayed message waits for its time': inQueue(
    'broker/delivery/delay/inlet-selector.ts',
    'entry.due > now || ',
    '',
  ),
  'queue: the back-off grows with each attempt': inQueue(
    'broker/delivery/share/in-flight/retry-delay.ts',
    ' * factor ** (deliveryCount - 1)',
    '',
  ),
  'queue: a forwarded dead letter is acknowledged only once it is stored': inQueue(
    OUTBOX,
    'await this.#parts.copySender.append(token, copy)',
    'runs[0].isMoving ? saved : await this.#parts.copySender.append(token, copy)',
  ),
  'queue: a renewed lock survives its leader': inQueue(
    IN_FLIGHT,
    'untilMs, isLockKept: true',
    'untilMs, isLockKept: false',
  ),
  'queue: a paused group gets nothing': inQueue(
    'broker/delivery/share/share-fetch.ts',
    'share.settings.isPaused &&',
    'false &&',
  ),
  'queue: a postponed message waits': inQueue('broker/delivery/sessionless/settle.ts', 'entry.delayMs > 0', 'false'),
  'queue: a cancellation survives its leader': inQueue(
    'broker/delivery/cancel/cancelled-records.ts',
    'batchesOf(offsets)',
    '[]',
  ),
  'queue: the cancellation of a delayed message survives its leader': inQueue(
    'broker/delivery/cancel/cancelled-records.ts',
    'pagesOf(this, offsets, ++this.#revision)',
    '[]',
  ),
  'queue: a wait that was ended stays so under the next leader': {
    ...inQueue('broker/delivery/jobs/jobs.ts', 'saveLocks(offsets)', 'saveLocks([])'),
    test: 'test/service/queues/jobs.slow.ts',
  },
  'queue: a retry delay survives its leader': inQueue(RESTORED, 'isLocked || endMs > nowMs', 'isLocked'),
  'queue: a short lock survives its leader': inQueue(IN_FLIGHT, 'outlivesLeader(ask.memberId) || ', ''),
  'queue: a FIFO lock is stored before its delivery': {
    ...inQueue('broker/delivery/sessionless/save-deliveries.ts', '(isFifo || ', '('),
    test: 'test/service/queues/visibility.slow.ts',
  },
  'queue: a record is delivered only once it is durable': {
    ...inQueue(PARTITION, 'Math.min(log.lastStableOffset, committedOffset)', 'log.lastStableOffset'),
    test: 'test/broker/delivery/share/share-partition.test.ts',
  },
  'queue: a write in parts fails if one part does': {
    ...inQueue(PARTITION, 'response.errorCode === ErrorCode.NONE ? this.#writeInParts', 'true ? this.#writeInParts'),
    test: 'test/broker/delivery/share/share-partition.test.ts',
  },
  'queue: no record overtakes a busy one of its key': {
    ...inQueue('broker/delivery/share/order/key-order.ts', 'mayBePoison(run)) return', 'mayBePoison(run)) continue'),
    test: 'test/service/queues/key-order.slow.ts',
  },
  'queue: the ids are read again after an append whose outcome is unknown': {
    ...inQueue('broker/delivery/deduplication/partition-ids.ts', '!result.isRefused || ', ''),
    test: 'test/service/queues/deduplication.slow.ts',
  },
  'letters: the producer id of a failed copy is not used again': {
    ...inQueue('broker/delivery/copy/target.ts', 'errorCode === ErrorCode.NONE && sequence <', 'sequence <'),
    test: 'test/broker/delivery/copy/target.test.ts',
  },
  'queue: a hand-over waits until the locks are stored': {
    ...inQueue(PARTITION, '() => deliveries.flush()', '() => true'),
    test: 'test/service/queues/visibility.slow.ts',
  },
  'queue: the deletion of a dead letter is refused': inQueue(
    'service/queues/acknowledge.ts',
    'late.length > 0',
    'false',
  ),
  'queue: a changed delay keeps the order of a key': inQueue(
    'service/queues/send-in-order.ts',
    'dueTimes[at] || (staysTogether ? nowMs : 0)',
    '0',
  ),
  'queue: the count of attempts survives its leader': inQueue(
    'broker/delivery/share/in-flight/run-transitions.ts',
    'run.revision = attempt.revision',
    'run.revision = attempt.revision; run.deliveryCount = 0',
  ),
  'queue: a confirmed success survives its leader': inQueue(
    'broker/delivery/share/in-flight/stored-runs.ts',
    'if (state.isTerminal(run.state)) return plainBatch(run)',
    'if (state.isTerminal(run.state)) return { ...plainBatch(run), deliveryState: state.AVAILABLE }',
  ),
  'queue: only a record that was just appended is delivered without a lease': {
    ...inQueue('broker/delivery/share/leader-lease.ts', 'appendedAtMs + LEASE_MS', 'appendedAtMs + 2 * LEASE_MS'),
    test: 'test/broker/delivery/sessionless/sessionless-delivery.slow.ts',
  },
  'queue: a snapshot has the write that causes it': {
    ...inQueue(STATE_EVENTS, 'combine(state.batches, batches, next', 'combine(state.batches, [], next'),
    workloads: ['share', 'queue'],
  },
  'queue: an abort hides no later transaction of its producer': {
    ...inQueue('broker/delivery/share/read-batches.ts', "=== 'abort') open.delete", "=== 'commit') open.delete"),
    test: 'test/broker/delivery/share/read-batches.test.ts',
  },
  'limits: the locks of a former leader count': inQueue(
    'broker/delivery/limits/counted-locks.ts',
    "indexedKind === 'locked' &&",
    'false &&',
  ),
  'limits: a new authority knows the starts of a long window': inQueue(
    'broker/delivery/limits/rate-limit.ts',
    'this.#store.restore(this.window, startsEndMs)',
    '',
  ),
  'limits: a job may start after its leader was replaced': {
    ...inQueue('broker/delivery/limits/limiter.ts', 'LEASE_MS + START_LIMIT_MS', 'LEASE_MS'),
    test: 'test/service/queues/limits-failover.slow.ts',
  },
  'priorities: a new leader knows the ids of all priorities': inQueue(
    'broker/delivery/deduplication/partition-ids.ts',
    'this.#restore(read.signedIds)',
    'if (log.index === this.#partition.index) this.#restore(read.signedIds)',
  ),
  'priorities: all leaders are asked for urgent messages first': inQueue(
    'broker/delivery/sessionless/receive-order.ts',
    '!layout?.hasPriorities',
    'true',
  ),
  'priorities: a low priority gets a share': inQueue(
    'broker/delivery/share/order/priority-turns.ts',
    'this.#normalStreak + 1',
    '0',
  ),
  'queue: a new leader knows the de-duplication ids': inQueue(
    'broker/delivery/deduplication/partition-ids.ts',
    'if (signedId === null || signedId.sentAtMs <= expiredUntilMs) continue',
    'continue',
  ),
}
