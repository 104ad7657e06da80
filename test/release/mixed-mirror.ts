// A mirror of the latest release goes on while its two nodes are upgraded.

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

export async function checkMixedMirror(root: string, released: string): Promise<void> {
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
  await replace(1, released)
  await alterQuotas(there, { user: 'billing' }, QUOTA)
  await callMirrors(here, 'update', { name, settings: { groups: [GROUP.id], copiesQuotas: true } })
  await eventually('the group is listed', hasGroup)
  await eventually('the quota is copied', async () => (await listQuotas(here)).length === 1)
  await replace(0, CURRENT)
  await replace(1, CURRENT)
  await eventually('the group is still listed', hasGroup)
  // A mirror removes only a quota that its catalog entries list as copied.
  await alterQuotas(there, { user: 'billing' }, { producer_byte_rate: null })
  await eventually('the quota is removed', async () => (await listQuotas(here)).length === 0)
  await promoteMirror(here, { name })
  await eventually('the promotion', async () => (await callMirrors(here, 'describe', { name })).state === 'promoted')
  for (const node of [...nodes.toReversed(), source]) await stop(node)
}
