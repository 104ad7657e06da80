// milena audit list and milena audit verify.

import assert from 'node:assert/strict'
import { until } from '../../harness/until.ts'
import { expect } from '../harness.ts'
import type { CliSuite } from './cli.ts'

interface Event {
  readonly operation: string
  readonly outcome: string
  readonly resources: readonly { readonly topic?: string }[]
}

const briefly = ({ operation, resources, outcome }: Event) => `${operation} ${resources[0]?.topic} ${outcome}`

export const suite: CliSuite = async (cli, report) => {
  await cli.run('topics create audit-first')

  await report.check('--follow prints earlier events, then new ones with their outcomes', async () => {
    const follower = cli.start('audit list --resource audit- --follow --json', { exitCode: 130 })
    const lines = () => follower.printed().stdout.split('\n').slice(0, -1)
    await until('the earlier event', () => lines().length === 1)
    await cli.run('topics delete audit-first')
    await until('the new event', () => lines().length === 2)
    follower.child.kill('SIGINT')
    await follower.ended
    const events = lines().map((line) => briefly(JSON.parse(line)))
    assert.deepEqual(events, ['CreateTopics audit-first success', 'DeleteTopics audit-first success'])
  })

  await report.check('list is newest first, and filters', async () => {
    const listed = await cli.json<Event[]>('audit list --resource AUDIT-FIRST --user ANONYMOUS --from -1h -n 1')
    assert.deepEqual(listed.map(briefly), ['DeleteTopics audit-first success'])
    const { stdout } = await cli.run('audit list --resource audit-first --operation create --outcome success')
    expect(stdout, /^TIME .*\n\S+ +ANONYMOUS +127\.0\.0\.1 +CreateTopics +success +topic audit-first, .*\n$/)
    assert.deepEqual(await cli.json('audit list --until 2001-01-01'), [])
  })

  await report.check('verify reads a broker only if one is named, and otherwise the standard input', async () => {
    expect((await cli.run(`audit verify --bootstrap ${cli.target.bootstrap}`)).stdout, /^\d+ records, intact$/m)
    expect((await cli.run('audit verify', { exitCode: 1 })).stdout, /^no audit records were read$/m)
    expect((await cli.run('audit verify absent', { exitCode: 2 })).stderr, /cannot read absent/)
    const pipe = 'milena consume __milena_audit --until end | sed s/audit-first/other/ | milena audit verify'
    expect((await cli.shell(pipe, { exitCode: 1 })).stdout, /does not match its hash/, /^NOT intact$/m)
  })
}
