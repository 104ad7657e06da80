// The schedules of a resource file that a starting node applies.

import t from 'tap'
// A module that is loaded in real time would let virtual time race ahead.
import '../../../../service/api/declared/at-start.ts'
import { stateOf } from '../../../../broker/tiering/points/snapshot.ts'
import { Nodes } from '../../../harness/nodes.ts'
import { RestClient, SERVICE } from '../../rest-client.ts'

const FILE = `version: 1
queues:
  - name: jobs
schedules:
  - name: tick
    queue: jobs
    cron: '* * * * * *'
    time_zone: Asia/Kolkata
    body: '{"n": 12345678901234567890}'
    attributes: { source: file }
`

function start(nodes: Nodes, text: string): Promise<void> {
  nodes.writeFile(1, '/resources.yaml', text)
  return nodes.start(1, { ...SERVICE, 'milena.resources.file': '/resources.yaml' })
}

await t.test('a declared schedule sends, is in backups, and is set again only if it differs', async (t) => {
  const nodes = new Nodes()
  await start(nodes, FILE)
  const admin = await RestClient.logIn(nodes)
  const get = (path: string) => admin.expect(200, 'GET', `/v2/${admin.projectId}/queues${path}`)
  const [{ id }] = (await get('')).body.queues
  const [group] = (await get(`/${id}/groups`)).body.groups
  const { text } = await get(`/${id}/groups/${group.id}/messages?time_wait=5`)
  t.match(text, '"body":{"n":12345678901234567890},"attributes":{"source":"file","schedule":"tick"')
  const { metadata, catalog } = nodes.services(1)
  const saved = stateOf(metadata.image, catalog, false, { topics: 0, instances: 0 }).entries.map(([kind]) => kind)
  t.strictSame(
    saved.filter((kind) => kind.includes('schedule')),
    ['queue-schedule', 'queue-schedule-progress'],
  )
  await start(nodes, FILE)
  t.notMatch(nodes.log(1), 'update schedule')
  await start(nodes, FILE.replace('890', '891'))
  t.match(nodes.log(1), 'update schedule jobs/tick: message replaced')
  t.notMatch(nodes.log(1), '1234567890123')
})

await t.test('a schedule that is renamed or moved in the file is reported, because it keeps sending', async (t) => {
  const nodes = new Nodes()
  await start(nodes, FILE)
  t.notMatch(nodes.log(1), 'keeps sending')
  await start(nodes, FILE.replace('name: tick', 'name: tock'))
  t.match(nodes.log(1), 'the schedule jobs/tick keeps sending')
  t.notMatch(nodes.log(1), 'the schedule jobs/tock keeps sending')
  await start(nodes, FILE.replace('queue: jobs', 'queue: other').replace('queues:', 'queues:\n  - name: other'))
  t.match(nodes.log(1), 'the schedule jobs/tock keeps sending')
})

await t.test('mistakes are reported with their lines', async (t) => {
  const wrong = FILE.replace('queue: jobs', 'queue: job').replace('* * * * * *', '0 0 30 2 *')
  await t.rejects(start(new Nodes(), wrong), /yaml:6: there is no queue job; .*yaml:7: .*never due/)
  await t.rejects(start(new Nodes(), FILE + FILE.split('schedules:\n')[1]), /jobs\/tick is already declared on line 5/)
})

await t.test('a body of broken JSON is refused, and text stays possible', async (t) => {
  const withBody = (body: string) => FILE.replace(/body: .*/, `body: ${JSON.stringify(body)}`)
  for (const body of ['{"n": NaN}', '{n: 1}', '[1, 2,]']) {
    await t.rejects(start(new Nodes(), withBody(body)), /yaml:9: body is not valid JSON; correct it/)
  }
  const nodes = new Nodes()
  for (const [body, sent] of [
    ['[urgent] report', '[urgent] report'],
    ['"{n: 1}"', '{n: 1}'],
  ] as const) {
    await start(nodes, withBody(body))
    const admin = await RestClient.logIn(nodes)
    const schedule = await admin.expect(200, 'GET', `/v2/${admin.projectId}/queues/jobs/schedules/tick`)
    t.equal(schedule.body.message.body, sent)
  }
  t.notMatch(nodes.log(1), 'not valid JSON')
  await start(nodes, withBody('{n: 1}'))
  t.match(nodes.log(1), 'the body of the schedule jobs/tick is not valid JSON', 'one that exists stops no start')
})

await t.test('a declared schedule can have a priority if its queue has priorities', async (t) => {
  const nodes = new Nodes()
  const urgent = `${FILE}    priority: high\n`
  await t.rejects(start(nodes, urgent), /the queue jobs needs priorities: true/)
  const file = urgent.replace('name: jobs', '{ name: jobs, priorities: true }')
  await start(nodes, file)
  await start(nodes, file)
  t.notMatch(nodes.log(1), /update (schedule|queue)/)
  const admin = await RestClient.logIn(nodes)
  const path = `/v2/${admin.projectId}/queues/jobs/groups/default/messages?time_wait=5&max_msgs=1`
  t.has((await admin.expect(200, 'GET', path)).body, [{ message: { priority: 'high' } }])
})
