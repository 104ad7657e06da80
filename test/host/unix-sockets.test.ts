import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { connect, createSocketDirectory } from '../../host/real/unix-sockets.ts'
import { eventually, until } from '../harness/until.ts'

const options = { skip: process.platform !== 'linux' }

async function listening(t, below: string, { hasParent = true } = {}) {
  const root = mkdtempSync(join(tmpdir(), 'milena-test-'))
  const wanted = join(root, below, 'sockets')
  if (hasParent) mkdirSync(join(wanted, 'left-by-a-killed-node'), { recursive: true })
  const warnings = []
  const logger = { debug() {}, info() {}, warn: (message, fields) => warnings.push(fields.error ?? message) }
  const sockets = await createSocketDirectory(wanted, logger)
  t.teardown(() => {
    sockets.close()
    rmSync(root, { recursive: true })
  })
  let acceptedCount = 0
  await sockets.listen('voter-1:0', (connection) => {
    acceptedCount++
    connection.destroy()
  })
  const reach = async () => {
    const before = acceptedCount
    ;(await connect(join(sockets.path, 'voter-1:0'))).destroy()
    return await until('the connection is accepted', () => acceptedCount > before)
  }
  return { sockets, wanted, warnings, reach }
}

for (const [kind, below] of Object.entries({ short: 'data', long: 'data'.repeat(50) })) {
  t.test(`sockets at a ${kind} path are private, and return after they were deleted`, options, async (t) => {
    const { sockets, wanted, reach } = await listening(t, below)
    t.equal(sockets.path, wanted)
    t.strictSame(readdirSync(wanted), ['alive', 'voter-1:0'])
    t.ok(await reach())
    rmSync(wanted, { recursive: true })
    await t.rejects(reach(), { name: 'NetworkError', code: 'ENOENT' })
    await eventually('the socket is back', reach)
    t.equal(statSync(wanted).mode & 0o777, 0o700)
    sockets.close()
    t.notOk(existsSync(wanted))
  })
}

t.test('a place that cannot hold sockets is replaced by a temporary directory', options, async (t) => {
  const { sockets, reach } = await listening(t, 'missing', { hasParent: false })
  t.match(sockets.path, /milena-sockets-/)
  t.ok(await reach())
})

t.test('no socket is made again in a directory that others can enter', options, async (t) => {
  const { wanted, warnings } = await listening(t, 'data')
  rmSync(wanted, { recursive: true })
  mkdirSync(wanted)
  chmodSync(wanted, 0o777)
  await until('a warning', () => warnings.length > 0)
  t.match(warnings[0], /other users can enter/)
  t.strictSame(readdirSync(wanted), [])
})
