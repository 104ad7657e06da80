// The limits of the groups of a resource file that a starting node applies.

import t from 'tap'
// A module that is loaded in real time would let virtual time race ahead.
import '../../../../service/api/declared/at-start.ts'
import { Nodes } from '../../../harness/nodes.ts'
import { RestClient, SERVICE } from '../../rest-client.ts'

function start(nodes: Nodes, group: string): Promise<void> {
  const text = `version: 1\nqueues:\n  - name: mail\n    groups:\n      - name: workers\n        ${group}\n`
  nodes.writeFile(1, '/resources.yaml', text)
  return nodes.start(1, { ...SERVICE, 'milena.resources.file': '/resources.yaml' })
}

await t.test("a group's limits are declared as a whole, and stay if the file has none", async (t) => {
  const nodes = new Nodes()
  const limitsAfter = async (group: string) => {
    await start(nodes, group)
    const admin = await RestClient.logIn(nodes)
    return (await admin.expect(200, 'GET', `/v2/${admin.projectId}/queues/mail/groups`)).body.groups[0].limits
  }
  t.strictSame(await limitsAfter('limits: { rate: 600/60s, concurrency: "5" }'), { rate: '600/m', concurrency: 5 })
  t.strictSame(await limitsAfter('limits: { key_rate: 1/s }'), { key_rate: '1/s' })
  t.match(nodes.log(1), 'update group mail/workers: rate 600/m -> none, concurrency 5 -> none, key_rate 1/s')
  t.strictSame(await limitsAfter('mode: shared'), { key_rate: '1/s' })
  t.equal(await limitsAfter('limits: {}'), undefined)
})

await t.test('mistakes are reported with their lines', async (t) => {
  await t.rejects(start(new Nodes(), 'limits: { rate: 10 }'), /:6.*a rate is a count and a period/)
  await t.rejects(start(new Nodes(), 'limits: { max: 10 }'), /:6.*unknown field max; there are rate, concurrency/)
  await t.rejects(start(new Nodes(), 'limits: { rate: 1/s }\n        mode: broadcast'), /:6.*a broadcast group cannot/)
})
