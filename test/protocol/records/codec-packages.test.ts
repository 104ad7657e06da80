// The native codecs are loaded at their first use, which can fail.

import { registerHooks } from 'node:module'
import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'
import { linuxOnly, startWithFileLimit } from '../../low-file-limit.ts'

t.test('a load without a free descriptor fails as temporary, and succeeds later', linuxOnly, async (t) => {
  const { printed } = await startWithFileLimit(t, 128, new URL('./load-without-descriptors.ts', import.meta.url))
  t.strictSame(printed, { exhausted: ['temporary', 'temporary'], freed: ['works', 'works'] })
})

t.test('a broker that cannot load a codec rejects the write, and retries the load at the next one', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic('t', 1, { 'compression.type': 'snappy' })
  const produce = async () => (await client.produce('t', batchOf(['a']))).errorCode
  let failure: string | null = null
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (specifier === 'snappy' && failure !== null) throw new Error(failure)
      return next(specifier, context)
    },
  })
  t.teardown(() => hooks.deregister())

  failure = 'Cannot find native binding'
  t.equal(await produce(), ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
  failure = 'EMFILE: too many open files'
  t.equal(await produce(), ErrorCode.KAFKA_STORAGE_ERROR, 'a temporary failure is retriable')
  failure = null
  t.equal(await produce(), ErrorCode.NONE)
  t.equal((await client.fetch('t', 0)).read.length, 1, 'the rejected writes left nothing in the log')
  await world.stop()
})
