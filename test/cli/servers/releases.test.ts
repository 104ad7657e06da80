// Which file of a release each server gets.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { create, WriteEntry } from 'tar'
import { readRelease } from '../../../cli/servers/release-file.ts'
import { areReleasesMixed, chooseReleases, keepRelease } from '../../../cli/servers/releases.ts'

const folder = mkdtempSync(join(tmpdir(), 'milena-releases-'))
t.teardown(() => rmSync(folder, { recursive: true }))

const elf = (machine: number) => Buffer.alloc(600_000).fill(machine, 18, 19)

async function pack(name: string, version: string, node?: Buffer): Promise<string> {
  const files = {
    ...(node && { 'node/bin/node': node }),
    'package.json': JSON.stringify({ version }),
    'dist/cli/milena.js': '',
    // The header splits this path, and its name field alone looks like the release's own package.json.
    [`node_modules/${'a'.repeat(90)}/b/package.json`]: '{"version":"9.9.9"}',
  }
  const entries = Object.entries(files).map(([path, content]) => new WriteEntry({ path: `top/${path}` }, content))
  await create({ file: join(folder, name), gzip: true }, entries)
  return join(folder, name)
}

const x64 = await pack('x64', '0.9.0', elf(62))
const arm64 = await pack('arm64', '0.9.0', elf(183))
const later = await pack('later', '0.10.0', elf(62))

const server = (facts: string) => ({ node: { host: 'mq' }, run: async () => facts.replaceAll(' ', '\n') })
const jobIn = (root: string) => ({
  directory: { root, files: { replace: (name, bytes) => writeFileSync(join(root, name), bytes) } },
})

/** Resolves to the CPU of each server's file, or null. */
async function choose(job, servers: string[], paths?: string[]) {
  const choices = await chooseReleases(job, servers.map(server), paths && (await readRelease(paths)))
  return choices.map(({ file }) => file?.cpu ?? null)
}

t.test('what is not one whole release is refused', async (t) => {
  writeFileSync(join(folder, 'short'), readFileSync(x64).subarray(0, -20))
  await create({ file: join(folder, 'empty'), gzip: true }, [new WriteEntry({ path: 'top/README.md' }, '')])
  await t.rejects(readRelease([join(folder, 'short')]), /not a complete archive/)
  await t.rejects(readRelease([join(folder, 'empty')]), /not a release of Milena/)
  await t.rejects(readRelease([x64, x64]), /cannot be installed together/)
  await t.rejects(readRelease([arm64, later]), /cannot be installed together/)
  await t.rejects(readRelease([await pack('npm', '0.9.0')]), /has no Node/)
})

t.test('each server gets the archive for its CPU, unless it has that already', async (t) => {
  const [{ digest }] = await readRelease([x64])
  const servers = ['machine=aarch64', 'machine=x86_64 version=0.8.0', `machine=x86_64 version=0.9.0 digest=${digest}`]
  t.strictSame(await choose(jobIn(folder), servers, [x64, arm64]), ['arm64', 'x64', null])
  await t.rejects(choose(jobIn(folder), servers, [x64]), /mq has the CPU arm64, but the archive is for x64/)
  await t.rejects(choose(jobIn(folder), ['machine=ppc64le'], [x64]), /ppc64le, for which there is no archive/)
})

t.test('no server gets an earlier release than its own, or one before 0.8', async (t) => {
  t.strictSame(await choose(jobIn(folder), ['machine=x86_64 version=0.9.0'], [later]), ['x64'])
  await t.rejects(choose(jobIn(folder), ['machine=x86_64 version=0.10.0'], [x64]), /mq needs 0.10.0 or later/)
  const old = await pack('old', '0.7.0', elf(62))
  await t.rejects(choose(jobIn(folder), ['machine=x86_64'], [old]), /is release 0.7.0, but mq needs 0.8 or later/)
})

t.test('a new server gets the release that was installed last', async (t) => {
  const job = jobIn(mkdtempSync(join(folder, 'kept-')))
  keepRelease(job, await readRelease([x64, arm64]))
  t.strictSame(await choose(job, ['machine=x86_64 version=0.9.0', 'machine=aarch64']), [null, 'arm64'])
  keepRelease(job, await readRelease([later]))
  await t.rejects(choose(job, ['machine=aarch64']), /the archive is for x64/)
})

t.test('a new server gets no release that the others do not run', async (t) => {
  const job = jobIn(mkdtempSync(join(folder, 'kept-')))
  keepRelease(job, await readRelease([x64]))
  await t.rejects(choose(job, ['machine=x86_64 version=0.8.0', 'machine=x86_64']), /has no \/opt\/milena/)
})

t.test('archives of one version for different CPUs are one release', async (t) => {
  const isMixedWith = (facts: string) => areReleasesMixed(['machine=x86_64 version=1 digest=a', facts].map(server))
  t.equal(await isMixedWith('machine=aarch64 version=1 digest=b'), false)
  t.equal(await isMixedWith('machine=aarch64 version=2 digest=b'), true)
  t.equal(await isMixedWith('machine=x86_64 version=1 digest=b'), true)
})
