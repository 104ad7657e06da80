// A mirror of a release goes on while its two nodes are upgraded, and after one is rolled back. Release 0.4 neither
// lists groups nor copies quotas, so those settings then wait for the upgrade.

import assert from 'node:assert/strict'
import { groupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { callMirrors, promoteMirror } from '../../client/admin/mirrors.ts'
import { alterQuotas, listQuotas } from '../../client/admin/quotas.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { reservePorts } from '../clients/brokers.ts'
import { sideAt } from '../clients/mirror/clusters.ts'
import { eventually } from '../harness/until.ts'
import { CURRENT, serve, stop } from './builds.ts'

const GROUP = { id: 'billing', type: 'classic' } as const
const QUOTA = { producer_byte_rate: 1_000_000 }
const FEW = 'offsets.topic.num.partitions=2'

export async function checkMixedMirror(root: string, released: string, isFourth: boolean): Promise<void> {
  const port = await reservePorts(4)
  const [first, second, controller, address] = [0, 1, 2, 3].map((index) => `127.0.0.1:${port + index}`)
  const roles = [
    [`listeners=PLAINTEXT://${first},CONTROLLER://${controller}`],
    [`listeners=PLAINTEXT://${second}`, 'process.roles=broker', `controller.quorum.bootstrap.servers=${controller}`],
  ]
  const start = (index: number, checkout: string) =>
    serve(checkout, ['--data', `mirror-${index}`, `node.id=${index + 1}`, FEW, ...roles[index]!], root)
  const source = await serve(released, ['--data', 'mirror-source', '--listen', address, FEW], root)
  const nodes = [await start(0, released), await start(1, released)]
  const [there, here] = [sideAt(address).client, sideAt(first).client]
  const name = 'move'
  await createTopic(there, { name: 'orders', partitions: 2 })
  await callMirrors(here, 'create', { name, settings: { source: [address] } })
  const replace = async (index: number, checkout: string): Promise<void> => {
    await stop(nodes[index]!)
    nodes[index] = await start(index, checkout)
    const records = [0, 1].map((partition) => ({ partition, value: Buffer.from('order') }))
    const offset = (await produceRecords(there, 'orders', records))[0]!.offset + 1n
    await setGroupOffsets(there, GROUP, [{ topic: 'orders', partition: 0, offset }])
    await eventually('the offset is copied', async () => (await groupOffsets(here, GROUP))[0]?.offset === offset)
    await eventually('the records are copied', async () => (await callMirrors(here, 'describe', { name })).lag === 0)
    await callMirrors(here, 'update', { name, settings: { throttle: null } })
  }
  const hasGroup = async () => (await callMirrors(here, 'describe', { name })).groups?.length === 1
  const copyExtras = async (): Promise<void> => {
    await alterQuotas(there, { user: 'billing' }, QUOTA)
    await callMirrors(here, 'update', { name, settings: { groups: [GROUP.id], copiesQuotas: true } })
    await eventually('the group is listed', hasGroup)
    await eventually('the quota is copied', async () => (await listQuotas(here)).length === 1)
  }
  if (!isFourth) {
    await replace(1, released)
    await copyExtras()
  }
  await replace(0, CURRENT)
  if (isFourth) {
    await assert.rejects(promoteMirror(here, { name }, [GROUP.id]), /upgrade all nodes first|the settings of a mirror/)
  }
  await replace(1, CURRENT)
  if (isFourth) await copyExtras()
  await eventually('the group is still listed', hasGroup)
  // A mirror removes only a quota that its catalog entries list as copied.
  await alterQuotas(there, { user: 'billing' }, { producer_byte_rate: null })
  await eventually('the quota is removed', async () => (await listQuotas(here)).length === 0)
  await replace(0, released)
  await promoteMirror(here, { name })
  await eventually('the promotion', async () => (await callMirrors(here, 'describe', { name })).state === 'promoted')
  for (const node of [...nodes.toReversed(), source]) await stop(node)
}
