// The process in the sandbox, which writes or checks one fixture.
//
//   inside.ts write CASE ARCHIVE CHECKOUT NUMBER
//   inside.ts check CASE ARCHIVE

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { run } from '../../clients/harness.ts'
import { CASES } from './cases.ts'
import { endOrphans } from './orphans.ts'
import { CHECKED_AT, DISK, passClockToInstances, WRITTEN_AT } from './sandbox.ts'

const EXPECTED = 'expected.json'

const [verb, name, archive, checkout, number] = process.argv.slice(2) as [string, string, string, string, string]
mkdirSync(join(DISK, 'case'))
process.chdir(join(DISK, 'case'))
passClockToInstances()
await (verb === 'write' ? write() : check())
process.exit(0)

async function write(): Promise<void> {
  const expected = await CASES[name]!.write({ checkout, number: Number(number) })
  await endOrphans()
  assert.ok(Date.now() < Date.parse(CHECKED_AT), 'the writing has lasted beyond the time of the check')
  const replacer = (_: string, value: unknown) => (typeof value === 'bigint' ? `${value}n` : value)
  writeFileSync(EXPECTED, JSON.stringify(expected ?? null, replacer, 2))
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  // These files name the machine's boot. Dashes stand for an unknown one.
  for (const path of globSync('**/milena-time')) {
    writeFileSync(path, readFileSync(path, 'utf8').replace(bootId, '-'.repeat(bootId.length)))
  }
  await run('grep', ['-rlF', ...[`${homedir()}/`, checkout, bootId].flatMap((text) => ['-e', text])], { exitCode: 1 })
  // The journal and etcd's log are large, and mostly zeros.
  await run('cp', ['-a', '--sparse=always', '.', '../sparse'])
  await run('tar', ['-cJf', archive, '--sparse', '--sort=name', `--mtime=${WRITTEN_AT}`, '-C', '../sparse', '.'])
}

async function check(): Promise<void> {
  await run('tar', ['-xJf', archive])
  const reviver = (_: string, value: unknown) =>
    typeof value === 'string' && /^-?\d+n$/.test(value) ? BigInt(value.slice(0, -1)) : value
  await CASES[name]!.check(JSON.parse(readFileSync(EXPECTED, 'utf8'), reviver))
}
