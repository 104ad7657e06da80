// The rules for stored positions, late requests and a controller that has lost its log. Their faults lose records or
// need an operator, which the campaign's checkers rightly do not allow, so simulated tests detect these breaks.

const POSITIONS = 'test/service/queues/lost-records.slow.ts'
const REQUESTS = 'test/service/queues/late-requests.slow.ts'
const CONTROLLER = 'test/broker/controller/backends/lost-metadata.slow.ts'

function tested(test: string, file: string, original: string, broken: string) {
  return { file, original, broken, test, workloads: [], faults: [] }
}

export const FENCING_MUTATIONS = {
  "a share group's position is cut where its epoch ends": tested(
    POSITIONS,
    'broker/coordinator/share/share-state-events.ts',
    'truncated(key.groupId, next, endOffset)',
    'null',
  ),
  'the handle of a lost record acknowledges no other': tested(
    POSITIONS,
    'broker/delivery/sessionless/settle.ts',
    'share.partition.log.epochForOffset(offset) > lock.leaderEpoch',
    'false',
  ),
  "a late start keeps a share group's state": tested(
    REQUESTS,
    'broker/api/handlers/share/alter-share-group-offsets.ts',
    'isStart ? START_EPOCH : stateEpoch',
    'stateEpoch',
  ),
  "a late initialization keeps a share group's state": tested(
    REQUESTS,
    'broker/coordinator/share/share-state-events.ts',
    'state?.stateEpoch === stateEpoch &&',
    'false &&',
  ),
  'a late request of a deposed catalog leader is refused': tested(
    REQUESTS,
    'broker/metadata/sender-fence.ts',
    "scope === 'catalog' &&",
    'false &&',
  ),
  'a late request that its sender has given up on is refused': tested(
    REQUESTS,
    'broker/coordinator/catalog/term.ts',
    'this.#attempts.count++',
    'return',
  ),
  'a late request of a deposed group coordinator is refused': tested(
    REQUESTS,
    'broker/coordinator/share/sender-epoch.ts',
    'bytes?.length === SIZE &&',
    'false &&',
  ),
  'a broker objects only to a log that it has just compared': tested(
    CONTROLLER,
    'broker/controller/backends/broker-copy.ts',
    'await new MetadataObserver(this.#channel, this.seen).verify()',
    'throw new MetadataLost(this.seen.applied)',
  ),
  'a wiped controller yields to the brokers of its former cluster': tested(
    CONTROLLER,
    'broker/controller/backends/startup-check.ts',
    'this.#isNew && offset > 0',
    'false',
  ),
  'a restarted broker refuses a restored controller': tested(
    CONTROLLER,
    'broker/controller/backends/control-plane.ts',
    'known: copy && backend.seen',
    'known: undefined',
  ),
}
