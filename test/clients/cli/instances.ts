// milena instances, from a creation that fails to the deletion of an instance that a saved profile has used.

import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { eventually } from '../../harness/until.ts'
import { logIn } from '../dms/session.ts'
import { expect } from '../harness.ts'
import type { CliSuite, CommandOptions } from './cli.ts'

const PASSWORD = 'Some-secret-1'

type Usage = Record<string, { used: number | null; limit: number }>

export const suite: CliSuite = async (cli, report) => {
  const { password, instancesPath } = cli.target.service!
  const env = { MILENA_PASSWORD: password }
  const instances = (words: string, options: CommandOptions = {}) => cli.run(`instances ${words}`, { env, ...options })
  const json = <Result>(words: string) => cli.json<Result>(`instances ${words}`, { env })
  const refusal = async (words: string, exitCode: number, input = '') =>
    (await instances(words, { exitCode, input })).stderr

  await report.check('bad orders and a dry run create nothing', async () => {
    expect(await refusal(`create shop --user root --password ${PASSWORD}`, 2), /other users can see a password/)
    expect(await refusal('create shop --no-tls', 2), /need --user/)
    expect(await refusal('create shop', 2), /give --user NAME .* or --open/)
    expect(await refusal('create ../shop', 2), /4 to 64 letters/)
    expect(await refusal('create shop --user root', 1, 'onlylowercase'), /A password needs three of these/)
    expect(await refusal('describe shop', 5), /no instance named 'shop'/)
    assert.deepEqual(await json('create shop --open --storage 2GiB --dry-run'), {
      name: 'shop',
      ssl_enable: false,
      storage_space: 2,
      dry_run: true,
    })
    const api = await logIn(new URL(cli.target.service!.url).host)
    const created = await fetch(`${api.url}/v1.0/${api.projectId}/kms/create-key`, {
      method: 'POST',
      headers: { 'X-Auth-Token': api.token },
      body: JSON.stringify({ key_alias: 'cli-disks' }),
    })
    expect(await refusal('create shop --open --key other', 5), /no key 'other'/, /cli-disks/)
    assert.deepEqual(await json('create shop --open --key cli-disks --dry-run'), {
      name: 'shop',
      ssl_enable: false,
      disk_encrypted_enable: true,
      disk_encrypted_key: (await created.json()).key_info.key_id,
      dry_run: true,
    })
    assert.deepEqual(await json('list'), [])
  })

  await report.check('a failed creation gives its reason', async () => {
    writeFileSync(instancesPath, 'a file in place of the directory')
    expect(await refusal('create broken --open', 1), /This service requires logins/)
    const failure = await refusal('create broken --user root', 1, `${PASSWORD}\n`)
    expect(failure, /broken is CREATEFAILED: \S+/, /milena instances delete broken/)
    rmSync(instancesPath)
    await instances('delete broken')
  })

  await report.check('the saved profile works at once, with TLS and a login', async () => {
    const order = 'create shop --user root --bandwidth 5MB --storage 2 --partitions 10 --save-profile'
    const { stdout } = await instances(order, { input: `${PASSWORD}\n` })
    expect(stdout, /^Bootstrap:? +\S+:\d+$/m, /SASL_SSL/)
    assert.ok(!stdout.includes(PASSWORD))
    await cli.run('--profile shop topics create orders --partitions 2')
    await cli.run('--profile shop produce orders', { input: 'hello\n' })
    assert.equal((await cli.run('--profile shop consume orders --until end')).stdout, 'hello\n')
    const { ca } = await cli.json<{ ca: string }>('profiles show shop')
    assert.equal((await instances('certificate shop')).stdout, readFileSync(ca, 'utf8'))
  })

  await report.check('neither an instance nor a profile is replaced', async () => {
    expect(await refusal('create shop --user root', 1, `${PASSWORD}\n`), /the instance shop exists/)
    expect(await refusal('create other --user root --save-profile shop', 1, `${PASSWORD}\n`), /the profile shop exists/)
    expect((await instances('list')).stdout, /^NAME .*\nshop +RUNNING +1 +5\.0 MiB\/s +2 GiB +SASL_SSL +\S+\n$/)
  })

  await report.check('usage compares with the order', async () => {
    const measured = async () => {
      const usage = await json<Usage>('usage shop')
      return usage['bytes_in_per_second']!.used !== null && usage
    }
    const usage = await eventually('a sample', measured, { pollMs: 500 })
    assert.deepEqual(usage['partitions'], { used: 2, limit: 10 })
    assert.ok(usage['storage_bytes']!.used! > 'hello'.length)
    assert.deepEqual([usage['storage_bytes']!.limit, usage['bytes_out_per_second']!.limit], [2 * 2 ** 30, 5 * 2 ** 20])
  })

  await report.check("a tenant sees its own clients, and not the service's connections that measure it", async () => {
    const { clients } = await cli.json<{ clients: { listener: string }[] }>('--profile shop clients --all')
    assert.deepEqual([...new Set(clients.map(({ listener }) => listener))], ['CLIENT'])
  })

  await report.check('a restart keeps the records, and a second profile reads them', async () => {
    await instances('restart shop')
    assert.equal((await json<{ status: string }>('describe shop')).status, 'RUNNING')
    await instances('profile shop second', { input: PASSWORD })
    assert.equal((await cli.run('--profile second consume orders --until end')).stdout, 'hello\n')
  })

  await report.check('delete waits, and names the profiles that are left', async () => {
    expect((await instances('delete shop --dry-run')).stdout, /^Would delete the instance shop/)
    expect((await instances('delete shop')).stderr, /milena profiles delete shop/, /milena profiles delete second/)
    assert.deepEqual(await json('list'), [])
  })
}
