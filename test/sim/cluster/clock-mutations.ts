// The rules for wrong clocks and retention. They back each other up, so the campaign rarely notices that a single one
// is broken. Simulated tests detect those breaks.

const CLOCKS = 'test/broker/network/peers/clock/wrong-clock.slow.ts'
const RETENTION = 'test/broker/replication/retention.slow.ts'

const by = (test: string) => ({ test, workloads: [], faults: [] })

export const CLOCK_MUTATIONS = {
  'a follower deletes only below the log start offset of its leader': {
    file: 'broker/replication/follower/follower.ts',
    original: 'const start = Math.min(logStartOffset, log.highWatermark)',
    broken: 'const start = log.highWatermark',
    workloads: ['records'],
    faults: ['outage'],
  },
  'a clock that most others contradict is not used': {
    file: 'broker/network/peers/clock/cluster-clock.ts',
    original: 'majorityOf(own, bases) ?? this.#agreedEarlier(readings)',
    broken: 'own',
    workloads: ['records', 'offsets'],
    faults: ['clockJump'],
  },
  'a clock that jumps is not used before other nodes confirm it': {
    file: 'broker/network/peers/clock/cluster-clock.ts',
    original: 'const isPossible = areClose(machineMs, keptMs) ||',
    broken: 'const isPossible = true ||',
    ...by(CLOCKS),
  },
  'a restarted node checks its clock against the saved time': {
    file: 'broker/assembly/storage.ts',
    original: 'if (savedMs !== null) clock.resume(savedMs)',
    broken: '',
    ...by(CLOCKS),
  },
  'a node expires nothing by a clock that no other has confirmed': {
    file: 'host/earliest-time.ts',
    original: 'clock.earliest?.() ?? clock.now()',
    broken: 'clock.now()',
    ...by(CLOCKS),
  },
  'only a leader applies retention': {
    file: 'broker/replication/retention/retention-role.ts',
    original: 'partition.leader === null) return false',
    broken: 'partition.leader === null) return true',
    ...by(RETENTION),
  },
  'a leader that may have been replaced applies no retention': {
    file: 'broker/replication/retention/retention-role.ts',
    original: 'return !mayBeReplaced ||',
    broken: 'return true ||',
    ...by(RETENTION),
  },
}
