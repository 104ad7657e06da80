// No leader epoch tells whether a log of old messages continues its backup copy or its tier, as it may not after an
// unclean election.

import t from 'tap'
import { COPIES } from '../../../../broker/tiering/context.ts'
import { PACKING } from '../../../../broker/tiering/packs/tails.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { BACKUP, RESTORE, restored } from '../../tiering/backup-steps.ts'
import { EAGER, TOPIC } from '../../tiering/harness.ts'
import { ALL, END, entriesOf, range, tieredMovedIn, WRAPPED, writeDirectory } from './harness.ts'

const OTHER_END = [...ALL.slice(0, 18), ...entriesOf(range(18, END), 'w')]
const CASES = {
  'a backup copy of old messages is extended by a log that continues it': [WRAPPED, ALL],
  'a backup copy that ends with other old messages is replaced': [WRAPPED, OTHER_END],
  'a backup copy with newer records in the place of old messages is replaced': [
    { ...WRAPPED, upgradeOffset: 18 },
    OTHER_END,
  ],
} as const

for (const [name, [format, entries]] of Object.entries(CASES)) {
  await t.test(name, async (t) => {
    const { maxTailSize } = PACKING
    t.teardown(() => Object.assign(PACKING, { maxTailSize }))
    PACKING.maxTailSize = 0
    const lost = await tieredMovedIn({ format, entries: ALL.slice(0, 21) }, BACKUP)
    const copyId = () => lost.nodes.services(1).catalog.list(COPIES)[0]!.value.id
    await lost.run(3000)
    const firstId = copyId()
    await lost.nodes.stop(1)
    writeDirectory(new StoppedDisk(lost.nodes.node(1)), TOPIC, { format: WRAPPED, entries })
    await lost.restart(1, BACKUP)
    await lost.run(3000)
    t.equal(copyId() === firstId, entries === ALL)
    await lost.nodes.stop(1)
    const values = entries.map(({ value }) => String(value))
    lost.written.splice(0, lost.written.length, ...values)
    t.strictSame(await (await restored(lost, RESTORE)).consume(0), values)
  })
}

for (const [name, format, entries] of [
  ['the same old messages', WRAPPED, ALL],
  ['other old messages', WRAPPED, OTHER_END],
  ['newer records', { ...WRAPPED, upgradeOffset: 18 }, OTHER_END],
] as const) {
  await t.test(`a leader with old messages serves what its tier has, which ends with ${name}`, async (t) => {
    const uploaded = ALL.slice(0, 21)
    const cluster = await tieredMovedIn({ format, entries: uploaded }, {})
    await cluster.configure({ ...EAGER, 'remote.storage.enable': 'true', 'local.retention.ms': '-2' })
    await cluster.run(3000)
    await cluster.nodes.stop(1)
    writeDirectory(new StoppedDisk(cluster.nodes.node(1)), TOPIC, { format: WRAPPED, entries })
    await cluster.restart(1, {})
    await cluster.run(3000)
    const values = [...uploaded, ...entries.slice(21)].map(({ value }) => String(value))
    cluster.written.splice(0, cluster.written.length, ...values)
    t.strictSame(await cluster.consume(0), values)
    t.equal(cluster.partition!.log.logStartOffset, entries === ALL ? 0 : 21)
  })
}
