import t from 'tap'
import { FAULTS } from '../../../../broker/metadata/broker-health.ts'
import { nextSelfFencing } from '../../../../broker/replication/health/self-fencing.ts'

/** Broker 1 decides. */
function nextWith(faultBits, state, ...partitions) {
  const brokers = new Map([1, 2, 3].map((id) => [id, { id, fenced: false, inControlledShutdown: false, features: [] }]))
  const topics = [{ name: 't', partitions: partitions.map((one) => ({ leader: 1, replicas: [1, 2, 3], ...one })) }]
  return nextSelfFencing(state, { brokers, topics }, 1, () => 2, faultBits)
}

const next = (...args) => nextWith(FAULTS.disk_full.bit, ...args)

await t.test('an unhealthy broker asks to be fenced only if the others can commit without it', async (t) => {
  t.equal(next('undecided', { isr: [1, 2, 3] }), 'fenced')
  t.equal(next('undecided', { isr: [1, 2] }), 'undecided')
  t.equal(next('undecided', { isr: [1, 2, 3] }, { isr: [1] }), 'undecided', 'a partition would go offline')
  t.equal(next('undecided', { leader: 2, isr: [2, 3] }), 'undecided', 'nothing waits for it')
})

await t.test('for a broken link it asks only if every partition can do without it', async (t) => {
  const { bit } = FAULTS.link_broken
  t.equal(nextWith(bit, 'undecided', { isr: [1, 2, 3] }, { isr: [1, 2] }), 'fenced')
  for (const replicas of [[1], [1, 2]]) {
    const partitions = [{ isr: [1, 2, 3] }, { replicas, isr: replicas }]
    t.equal(nextWith(bit, 'undecided', ...partitions), 'undecided')
    t.equal(nextWith(bit | FAULTS.disk_full.bit, 'undecided', ...partitions), 'fenced')
  }
})

await t.test('it returns when a partition has no leader, and does not ask again', async (t) => {
  t.equal(next('fenced', { leader: 2, isr: [2, 3] }), 'fenced')
  t.equal(next('fenced', { leader: -1, isr: [] }), 'needed')
  t.equal(next('needed', { isr: [1, 2, 3] }), 'needed')
})
