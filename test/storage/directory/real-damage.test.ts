// What operators and other programs do to a log directory on a real file system: it is reported, and nothing is lost.

import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { realHost } from '../../../host/real/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, TOPIC_ID } from '../logs.ts'

const NOBODY = 65_534

function setUp(t: Test) {
  const root = fs.mkdtempSync(join(tmpdir(), 'milena-damage-'))
  const lines: string[] = []
  const host = realHost({ writeLog: (line) => lines.push(line) })
  const opened: LogDirectory[] = []
  const open = (path = root): LogDirectory => {
    opened.push(LogDirectory.open({ environment: createStorageEnvironment(host), path, nodeId: 1, clusterId: null }))
    return opened.at(-1)!
  }
  // The host's timers do not keep the process alive.
  const keepAlive = setInterval(() => {}, 1000)
  t.teardown(async () => {
    for (const directory of opened) await directory.close(1)
    clearInterval(keepAlive)
    fs.rmSync(root, { recursive: true, force: true })
  })
  const write = (folder: string, name: string): void => {
    fs.mkdirSync(join(root, folder))
    fs.writeFileSync(join(root, folder, name), 'precious')
  }
  return { root, host, lines, open, write }
}

/** Appends one record, and resolves to the error of its write or to 'durable'. */
function appendDurably(log: Log): Promise<string> {
  return new Promise((resolve) => {
    log.listener = { onWritten() {}, onDurable: () => resolve('durable'), onFailed: (error) => resolve(error.message) }
    const errorCode = append(log)
    if (errorCode === ErrorCode.NONE) log.requestSync()
    else resolve(`error ${errorCode}`)
  })
}

t.test('a .lock with text in it is emptied, and then locks', async (t) => {
  for (const text of ['1', '12345\n', 'x'.repeat(5000)]) {
    const { root, open } = setUp(t)
    fs.writeFileSync(join(root, '.lock'), text)
    open()
    t.throws(() => open(), /locked by/, `${text.length} bytes`)
  }
})

t.test('a .lock that links to another file does not empty it', async (t) => {
  const { root, open, write } = setUp(t)
  write('other', 'notes.txt')
  fs.symlinkSync(join(root, 'other', 'notes.txt'), join(root, '.lock'))
  t.throws(() => open(), /cannot be locked/)
  t.equal(fs.readFileSync(join(root, 'other', 'notes.txt'), 'utf8'), 'precious')
})

t.test('a path too long for the lock is refused with the limit', async (t) => {
  const { root, open } = setUp(t)
  const pathOf = (lockPathSize: number): string => {
    const parent = join(fs.realpathSync(root), 'a'.repeat(150), 'b'.repeat(150))
    return join(parent, 'c'.repeat(lockPathSize - parent.length - '//.lock'.length))
  }
  t.equal(open(pathOf(504)).isOffline, false)
  t.throws(() => open(pathOf(505)), /505 bytes.* 504/)
  t.notOk(fs.existsSync(join(pathOf(505), 'meta.properties')))
})

t.test('an unformatted folder that holds backup-2024/ is refused untouched', async (t) => {
  const { root, open, write } = setUp(t)
  write('backup-2024', 'app.log')
  t.throws(() => open(), /backup-2024 would be mistaken for a partition/)
  t.strictSame(fs.readdirSync(root, { recursive: true }), ['backup-2024', 'backup-2024/app.log'])
})

t.test('a partition without meta.properties is refused untouched', async (t) => {
  const { root, open, write } = setUp(t)
  write('orders-0', '00000000000000000000.log')
  t.throws(() => open(), /meta\.properties.* is missing, though the directory holds orders-0/)
  t.strictSame(fs.readdirSync(root), ['orders-0'])
})

t.test("a folder with other files never becomes a topic's partition, to be deleted with it", async (t) => {
  const { root, open, write } = setUp(t)
  await open().close(1)
  write('backup-0', 'notes.txt')
  const directory = open()
  t.strictSame(directory.unopened(), [])
  const log = directory.openLog('backup', TOPIC_ID, 0, defaultLogConfig)
  t.equal(await appendDurably(log), 'durable')
  directory.deleteLog(log)
  const notes = fs.readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('notes.txt'))
  t.match(notes.join(), /^backup-0\.\w+-stray\/notes\.txt$/)
})

t.test('a file that cannot be examined does not count as absent', async (t) => {
  const { root, host, open, write } = setUp(t)
  // A link to itself gives ELOOP, which is handled as EIO is.
  fs.symlinkSync('meta.properties', join(root, 'meta.properties'))
  t.throws(() => open(), /meta\.properties: ELOOP/)
  t.ok(fs.lstatSync(join(root, 'meta.properties')).isSymbolicLink(), 'the directory is not formatted again')

  write('private', 'file')
  t.notOk(host.disk.exists(join(root, 'private', 'other')))
  t.notOk(host.disk.exists(join(root, 'private', 'file', 'below')))
  fs.chmodSync(join(root, 'private'), 0)
  // Permissions do not apply to root.
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(NOBODY)
  const exists = host.disk.exists(join(root, 'private', 'file'))
  if (isRoot) process.seteuid?.(0)
  fs.chmodSync(join(root, 'private'), 0o700)
  t.ok(exists, 'EACCES')
})

const HARMS: Readonly<Record<string, (path: string, log: Log) => void>> = {
  removed: (path) => fs.rmSync(path),
  truncated: (path) => fs.truncateSync(path),
  'removed while it is not open': (path, log) => {
    log.segments[0]!.closeFile()
    fs.rmSync(path)
  },
}

for (const [name, harm] of Object.entries(HARMS)) {
  t.test(`no append is acknowledged after the active segment is ${name}`, async (t) => {
    const { root, lines, open } = setUp(t)
    const directory = open()
    const log = directory.openLog('orders', TOPIC_ID, 0, defaultLogConfig)
    const other = directory.openLog('orders', TOPIC_ID, 1, defaultLogConfig)
    t.equal(await appendDurably(log), 'durable')
    log.updateHighWatermark(1)
    harm(join(root, 'orders-0', '00000000000000000000.log'), log)
    // Longer than the interval of the file check, then than the backoff after a failed write.
    for (const waitMs of [10, 120]) {
      await sleep(waitMs)
      t.match(await appendDurably(log), /truncated while in use/)
    }
    t.strictSame([log.durableEndOffset, log.logEndOffset], [1, 1])
    t.equal(await appendDurably(other), 'durable', 'other partitions are not affected')
    await directory.close(1)
    open().openLog('orders', TOPIC_ID, 0, defaultLogConfig)
    t.match(lines.join(''), /records are missing from the end of a log.* firstOffset=0 lastOffset=0/)
  })
}
