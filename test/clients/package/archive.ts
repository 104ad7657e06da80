// The archives of `npm run release`. The one for this machine runs through a symbolic link, in a network namespace and
// without any program on PATH. test/platforms/run.ts runs the one for arm64.

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { Child } from '../../harness/child.ts'
import { READY_LINE } from '../../harness/milena-process.ts'
import { expect, type Report, refuse, run } from '../harness.ts'

const PASSWORD = 'Test-password-1'
/** The field e_machine of an ELF file. */
const ELF_MACHINE = { x64: 62, arm64: 183 }

/** Unpacks the archive for `cpu` that is in `folder`, checks its files, and resolves to its top folder. */
export async function unpackArchive(folder: string, cpu: string): Promise<string> {
  const [file] = globSync(join(folder, `milena-*-linux-${cpu}.tar.gz`))
  const top = basename(file, '.tar.gz')
  for (const line of (await run('tar', ['--numeric-owner', '-tvzf', file])).split('\n')) {
    expect(line, new RegExp(`^([d-]rwxr-xr-x|-rw-r--r--) 0/0 .* ${top}(/|$)`))
  }
  const parent = join(folder, 'a folder with spaces')
  mkdirSync(parent, { recursive: true })
  await run('tar', ['-xzf', file, '-C', parent])
  const cwd = join(parent, top)
  const native = globSync('node_modules/**/*.node', { cwd })
  assert.equal(native.length, 3, native.join())
  for (const path of ['node/bin/node', 'node/bin/etcd', ...native]) {
    assert.equal(readFileSync(join(cwd, path)).readUInt16LE(18), ELF_MACHINE[cpu], path)
  }
  const read = (path: string) => readFileSync(join(cwd, path), 'utf8')
  expect(read('node/LICENSE'), /Node\.js is licensed/)
  expect(
    read('etcd.license'),
    /^go\.etcd\.io\/etcd\/server\/v3 v.*\s+Apache License/m,
    /^go\.uber\.org\/zap /m,
    / itself$/m,
  )
  expect(read('dist/chunks/console.license'), /^preact$/m, /^uplot$/m)
  expect(read('deploy/systemd/milena.service'), /^ExecStart=/m)
  return cwd
}

export async function checkArchive(report: Report, folder: string): Promise<void> {
  const installed = await unpackArchive(folder, process.arch)
  const home = join(folder, 'home')
  mkdirSync(home)
  symlinkSync(join(installed, 'bin', 'milena'), join(home, 'milena'))
  const namespace = new Child('unshare', ['--net', 'sh', '-ec', 'ip link set lo up; echo up; exec sleep 3600'])
  const started = [namespace]
  const variables = [`PATH=${join(home, 'empty')}`, `HOME=${home}`, 'MILENA_USER=admin', `MILENA_PASSWORD=${PASSWORD}`]
  const inside = [`--net=/proc/${namespace.pid}/ns/net`, 'env', '-i', ...variables, './milena']
  const milena = (words: string, input = '') => run('nsenter', [...inside, ...words.split(' ')], { cwd: home, input })
  const whileRunning = async (words: string, ready: RegExp, check: (child: Child) => Promise<void>) => {
    const child = new Child('nsenter', [...inside, ...words.split(' ')], { cwd: home })
    started.push(child)
    await child.printed(ready)
    assert.equal(readlinkSync(`/proc/${child.pid}/exe`), join(installed, 'node/bin/node'))
    await check(child).finally(() => child.kill('SIGTERM'))
    assert.equal(await child.exited(), 0)
    refuse(child.output, / ERROR /)
  }
  const roundTrip = async (topic: string, options: string) => {
    await milena(`topics create ${topic} ${options}`)
    await milena(`produce ${topic}`, 'hello\n')
    expect(await milena(`consume ${topic} --from beginning --until end`), /^hello$/m)
  }
  try {
    await namespace.printed(/^up$/)
    await report.check('archive: has the etcd that go.mod names', async () => {
      const version = /etcd Version: (\S+)/.exec(await run(join(installed, 'node/bin/etcd'), ['--version']))?.[1]
      const modules = readFileSync(join(import.meta.dirname, '../../../scripts/etcd/go.mod'), 'utf8')
      assert.ok(modules.includes(`go.etcd.io/etcd/server/v3 v${version} `), version)
    })
    await report.check('archive: serves without Node or a network, with native codecs and a dedicated instance', () =>
      whileRunning(`serve --service 9292 milena.service.admin.password=${PASSWORD}`, READY_LINE, async () => {
        for (const codec of ['lz4', 'snappy']) await roundTrip(codec, `--config compression.type=${codec}`)
        await milena('instances create shop --open')
        expect(await milena('instances list'), /shop .*running/i)
      }),
    )
    await report.check('archive: serves with two cores', () =>
      whileRunning('serve --cores 2 --data cores', READY_LINE, () => roundTrip('two', '--partitions 2')),
    )
    await report.check('archive: runs milena cluster', () =>
      whileRunning('cluster --nodes 2', /ready in/, () => roundTrip('both', '--replication-factor 2')),
    )
  } finally {
    for (const child of started) await child.stop('SIGKILL')
  }
}
