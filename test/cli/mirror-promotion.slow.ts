// How `milena mirrors promote` and `delete` wait, against simulated clusters.

import t from 'tap'
import { promote, remove } from '../../cli/commands/mirrors/promote.ts'
import { ExitCode } from '../../cli/failure.ts'
import { callMirrors } from '../../client/admin/mirrors.ts'
import { deleteTopic } from '../../client/admin/topics.ts'
import { ClientError } from '../../client/errors.ts'
import { commit } from '../broker/mirror/consumers.ts'
import { MIRROR, Mirrored } from '../broker/mirror/mirrored.ts'

async function mirrored(options?) {
  const world = await Mirrored.with(options)
  for (const name of ['a', 'b', 'taken']) await world.source.create(name)
  await world.target.create('taken')
  await world.mirror()
  await world.caughtUp()
  return world
}

/** Resolves to what --json prints, with the question that was asked, or to the error. */
function start(world, command, options = {}, signal = new AbortController().signal) {
  const outcome = { question: null }
  const context = {
    kafka: async () => world.target.client,
    host: async () => world.clientHost,
    interruption: () => signal,
    confirm: async (question) => Object.assign(outcome, { question }),
    output: { result: (data) => Object.assign(outcome, data), progress() {} },
  }
  return command(context, MIRROR, options).then(
    () => outcome,
    (error) => error,
  )
}
const run = (world, command, options?) => world.runUntilSettled(start(world, command, options))

t.test('promote waits through a restart, names what is left behind, and succeeds when repeated', async (t) => {
  const world = await mirrored()
  t.match(await run(world, promote, { topics: ['a'] }), { promoted: ['a'], still_mirrored: ['b'] })
  const running = start(world, promote)
  await world.simulation.run(200)
  world.takeDown(1, 'kill')
  await world.simulation.run(20_000)
  await world.startAll()
  const result = await world.runUntilSettled(running)
  t.same(result.promoted, ['a', 'b'])
  t.same(result.left_behind, ['taken'])
  t.equal((await world.target.produce('b', ['x'])).errorCode, 0)
  t.same(await run(world, promote), result)
  t.equal((await run(world, remove)).question, null)
  t.match(await run(world, remove), { message: 'there is no mirror move' })
})

t.test('promote ends at its timeout, at Ctrl-C, and when another command withdraws it', async (t) => {
  const world = await mirrored()
  world.sourceNode.kill()
  const hint = /goes on.*promote move --cancel/
  t.match(await run(world, promote, { timeout: 20_000 }), { message: /^timed out: .*source/, hint })
  const interruption = new AbortController()
  const [interrupted, withdrawn] = [start(world, promote, {}, interruption.signal), start(world, promote)]
  await world.simulation.run(1000)
  interruption.abort()
  t.match(await world.runUntilSettled(interrupted), { exitCode: ExitCode.INTERRUPTED, hint })
  await run(world, promote, { cancel: true })
  t.match(await world.runUntilSettled(withdrawn), { message: 'the promotion has been withdrawn' })
  t.match(await run(world, remove), { forced: ['a', 'b'], question: /promote 2 topics by force/ })
  t.same(await world.operate('list'), [])
})

t.test('promote does not advise deleting a failed topic, whose copy may be the only one', async (t) => {
  const world = await mirrored()
  for (const name of ['a', 'b']) await world.source.run(deleteTopic, name)
  const failure = await run(world, promote)
  t.match(failure, { message: /^a-0, b-0: /, hint: /--force --topics a,b\n/ })
  t.notMatch(failure.hint, /delete/)
  await run(world, promote, { force: true, topics: ['a'] })
  await world.target.run(deleteTopic, 'b')
  t.match(await run(world, promote), { promoted: ['a'] })
})

t.test('promote stops at known trouble, names the flag that accepts it, and lists the groups', async (t) => {
  const world = await mirrored()
  await commit(world.source, 'a', 0)
  const hint = /^group typo: .*\n.*--accept-groups NAMES/
  t.match(await run(world, promote, { groups: ['typo'] }), { message: /has stopped/, exitCode: ExitCode.FAILED, hint })
  t.match(await run(world, promote, { acceptGroups: ['typo'] }), { promoted: ['a', 'b'], groups: ['app'] })
})

t.test('a call goes to the next broker if the first cannot be reached', async (t) => {
  const world = await mirrored({ nodeCount: 2 })
  const { client } = world.target
  const unreachable = new ClientError(-1, 'no route', { kind: 'unreachable' })
  const toBroker = client.toBroker.bind(client)
  client.toBroker = (id, ...rest) => (id === 1 ? Promise.reject(unreachable) : toBroker(id, ...rest))
  t.match(await world.target.run(callMirrors, 'list'), [{ name: MIRROR }])
})
