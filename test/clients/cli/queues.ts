// milena login, logout and queues.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { logIn } from '../dms/session.ts'
import type { CliSuite } from './cli.ts'

const BODY = '{"id":12345678901234567890,"price":1.50}'
const MAX_POLLS = 200

type Row = Record<string, unknown>
const column = (rows: readonly Row[], name: string) => rows.map((row) => row[name])

export const suite: CliSuite = async (cli, report) => {
  const { url, password } = cli.target.service!
  const tokens = join(cli.directory, '.config', 'milena', 'tokens.json')
  const queues = (words: string, options = {}) => cli.run(`queues ${words}`, options)

  /** A dead letter is written after the failure has been confirmed. */
  async function deadLetters(queue: string, count: number): Promise<Row[]> {
    for (let poll = 0; poll < MAX_POLLS; poll++) {
      const letters = await cli.json<Row[]>(`queues dead-letters ${queue}`)
      if (letters.length >= count) return letters
    }
    throw new Error(`${queue} did not get ${count} dead letters`)
  }

  await report.check('the password file goes to no other address, and the error says how to log in', async () => {
    mkdirSync(join(cli.directory, 'data'))
    cli.writeFile('data/milena-admin-password', `${password}\n`)
    assert.match((await queues('list', { exitCode: 4 })).stderr, /not logged in.*\nLog in with: milena login/)
    await cli.run('login', { exitCode: 2 })
  })

  await report.check('login keeps a token that only its owner can read, and no password', async () => {
    assert.match((await cli.run('login', { input: `${password}\r\n` })).stdout, /as admin, in the project default/)
    assert.equal(statSync(tokens).mode & 0o777, 0o600)
    assert.ok(!readFileSync(tokens, 'utf8').includes(password))
    await queues('list', { env: { MILENA_PASSWORD: 'not the password' }, exitCode: 4 })
  })

  await report.check('a message fails into the dead letters, is found and redriven, and keeps its digits', async () => {
    await queues('create cli-orders --max-attempts 3 --backoff 0')
    await queues(`send cli-orders ${BODY} --label urgent --attribute source=shop`)
    const failed = await queues('receive cli-orders --fail --max 3')
    assert.match(failed.stderr, /attempt 3 of 3\. It is a dead letter: milena queues dead-letters cli-orders\n/)
    await deadLetters('cli-orders', 1)
    assert.match(
      (await queues('dead-letters cli-orders --search 1.50')).stdout,
      /\n +0 +\S+ +failed +3 +[\da-f-]{36} +urgent +\{/,
    )
    await queues('redrive cli-orders 0 7', { exitCode: 5 })
    assert.deepEqual(await cli.json('queues redrive cli-orders --dry-run'), { resent: 1, dry_run: true })
    assert.deepEqual(await cli.json('queues redrive cli-orders 0'), { resent: 1, dry_run: false })
    assert.equal((await queues('receive cli-orders --ack')).stdout, `${BODY}\n`)
  })

  await report.check('an urgent message passes the others, once its queue has priorities', async () => {
    await queues('create cli-urgent')
    await queues('send cli-urgent later')
    assert.match((await queues('send cli-urgent now --priority high', { exitCode: 1 })).stderr, /--priorities/)
    await queues('update cli-urgent --priorities')
    await queues('send cli-urgent now --priority 1', { exitCode: 2 })
    await queues('send cli-urgent now --priority high')
    assert.match((await queues('describe cli-urgent')).stdout, /^Priorities: +yes$.* HIGH +NORMAL +LOW\n.* 1 +1 +0$/ms)
    assert.equal((await queues('receive cli-urgent --ack --max 2')).stdout, 'now\nlater\n')
    await queues('delete cli-urgent --yes')
  })

  await report.check("the tables of topics, groups and ACLs name the queue, and JSON keeps Kafka's names", async () => {
    assert.match((await cli.run('acls list')).stdout, /^cli-orders +default +\d+$/m)
    const [, topic] = /^cli-orders +default .* (k-\S+)$/m.exec((await cli.run('acls list --queues')).stdout) ?? []
    // The queue's own ACLs hide its topics and groups from this client.
    const grant = '--principal ANONYMOUS --operation describe --topic * --group *'
    await cli.run(`acls create ${grant}`)
    try {
      for (const noun of ['topics', 'groups']) {
        const { stdout } = await cli.run(`${noun} list`)
        assert.match(stdout, /^cli-orders +default +\d+$/m)
        assert.doesNotMatch(stdout, /g-[0-9a-f]{8}-|k-[0-9a-f]{32}/)
        const unfolded = await cli.run(`${noun} list cli-orders/`)
        assert.match(unfolded.stdout, /^cli-orders\/default:dead-letters +default .* dlq\.g-[0-9a-f-]{36}$/m)
      }
      assert.ok(column(await cli.json('topics list'), 'name').includes(topic))
      assert.match((await cli.run(`topics describe ${topic}`)).stdout, /^Queue: +cli-orders, in the project default$/m)
    } finally {
      await cli.run(`acls delete ${grant}`)
    }
  })

  await report.check('lines with a BOM, CRLF and blank lines are sent in order, and peek consumes none', async () => {
    await queues('create cli-lines --fifo --max-attempts 1 --group a --group b')
    const lines = Array.from({ length: 25 }, (_, index) => (index % 2 === 0 ? `text ${index}` : `[${index}]`))
    const input = `\ufeff${lines.join('\r\n\r\n')}`
    assert.deepEqual(await cli.json('queues send cli-lines', { input }), { queue: 'cli-lines', sent: 25 })
    assert.equal((await cli.json<Row[]>('queues peek cli-lines --group a --max 30')).length, 25)
    assert.match((await queues('receive cli-lines', { exitCode: 2 })).stderr, /has the groups a, b/)
    assert.equal((await queues('receive cli-lines -g a --ack --max 25')).stdout, `${lines.join('\n')}\n`)
    const bad = await queues('send cli-lines', { input: Buffer.from('fine\nbad \xff\n', 'latin1'), exitCode: 1 })
    assert.match(bad.stderr, /^milena: line 2 is not valid UTF-8/)
    await queues('send cli-lines fine')
  })

  await report.check('a body comes out as it was sent, wherever it is printed', async () => {
    const body = '{"907": "\\u00e9\\/", "12":1e3,"12":"\\/"}'
    await queues('create cli-exact --fifo --max-attempts 1')
    await cli.run(['queues', 'send', 'cli-exact', body, 'a\tb'])
    for (const words of ['peek cli-exact', 'fate cli-exact 0:0']) {
      for (const form of [words, `${words} --json`]) assert.ok((await queues(form)).stdout.includes(body), form)
    }
    assert.ok((await queues('receive cli-exact --fail --json')).stdout.includes(`"body":${body},`))
    await deadLetters('cli-exact', 1)
    assert.ok((await queues('dead-letters cli-exact')).stdout.includes(body))
    await queues('redrive cli-exact')
    assert.equal((await queues('receive cli-exact --ack --max 2')).stdout, `a\tb\n${body}\n`)
  })

  await report.check('an indented document is refused as lines, and is one message with --whole', async () => {
    const document = '{\r\n  "907": "a",\r\n  "12": [1]\r\n}'
    cli.writeFile('order.json', Buffer.from(`\ufeff${document}`, 'utf16le'))
    assert.match((await queues('send cli-exact --file order.json', { exitCode: 1 })).stderr, /JSON document.*--whole/)
    await queues('send cli-exact --file order.json --whole')
    for (const input of [document, 'two\nlines\n']) await queues('send cli-exact --whole', { input })
    assert.equal((await queues('receive cli-exact --ack --whole')).stdout, document)
    const { stdout, stderr } = await queues('receive cli-exact --ack')
    assert.equal(stdout, '{"907": "a","12": [1]}\n')
    assert.match(stderr, /several lines/)
    assert.equal((await queues('receive cli-exact --ack --whole')).stdout, 'two\nlines\n')
  })

  await report.check('a message that is shown in part is acknowledged only by its handle', async () => {
    await queues('create cli-partial --fifo')
    const { id } = await cli.json<Row>('queues describe cli-partial')
    const headers = Array.from({ length: 1100 }, (_, index) => ({ key: `h${index}`, value: '' }))
    const admin = await logIn(new URL(url).host)
    await admin.call('POST', `/queues/${id}/messages/import`, { value: 'part', headers }, 'v2')
    assert.match((await queues('peek cli-partial')).stderr, /0:0 is too large to show whole/)
    const { stdout, stderr } = await queues('receive cli-partial --ack --json', { exitCode: 1 })
    assert.match(stderr, /only a part of 0:0 was printed/)
    assert.match((await queues('ack cli-partial', { input: stdout, exitCode: 1 })).stderr, /line 1 has only a part/)
    assert.match((await queues('locks cli-partial')).stdout, /0:0/)
    await queues(`ack cli-partial ${JSON.parse(stdout).handler}`)
  })

  await report.check('a held message shows in locks and fate, and ack takes its handle', async () => {
    const { stdout: input } = await queues('receive cli-lines -g b --lock 300s --json')
    assert.match((await queues('locks cli-lines')).stdout, /\nb +0:0 +1 +\S+ +admin at 127\.0\.0\.1\n$/)
    const { groups } = await cli.json<{ groups: Row[] }>('queues fate cli-lines 0:0')
    assert.deepEqual(column(groups, 'state'), ['acknowledged', 'locked'])
    assert.deepEqual(await cli.json('queues ack cli-lines -g b', { input }), { acknowledged: 1 })
    await queues(`ack cli-lines -g b ${JSON.parse(input).handler}`, { exitCode: 1 })
  })

  await report.check('discard, reset and delete change nothing with --dry-run', async () => {
    await queues('receive cli-lines -g b --fail')
    await deadLetters('cli-lines -g b', 1)
    await queues('discard cli-lines -g b --all --dry-run')
    await queues('reset cli-lines -g a --to beginning --dry-run')
    await queues('delete cli-lines --dry-run')
    const state = async () => {
      const groups = await cli.json<Row[]>('queues groups cli-lines')
      return [...column(groups, 'available_messages'), ...column(groups, 'available_deadletters')]
    }
    assert.deepEqual(await state(), [1, 24, 0, 1])
    await queues('discard cli-lines -g b --cause failed')
    await queues('reset cli-lines -g a --to -1h')
    assert.deepEqual(await state(), [26, 24, 0, 0])
  })

  await report.check('delayed messages are counted and listed, and names are completed', async () => {
    await queues('send cli-orders later --delay 1h')
    assert.match((await queues('delayed cli-orders --messages')).stdout, / later\n$/)
    const dueMs = Date.now() + 365 * 86_400_000
    const [id] = (await cli.json(`queues send cli-orders renewal --ids --at @${dueMs}`)).ids
    assert.equal((await cli.json(`queues job cli-orders ${id}`)).groups[0].next_at, dueMs)
    await queues(`cancel cli-orders ${id}`)
    for (const options of ['--delay 367d', '--at 2030-02-30', '--at now --delay 1s']) {
      await queues(`send cli-orders never ${options}`, { exitCode: 2 })
    }
    assert.equal((await cli.run('__complete queues peek cli-o')).stdout, 'cli-orders\n')
    assert.equal((await cli.run(['__complete', 'queues', 'receive', 'cli-lines', '--group', ''])).stdout, 'a\nb\n')
  })

  await report.check('a job reports its progress, and its result is waited for', async () => {
    await queues('create cli-results')
    const [id] = (await cli.json('queues send cli-results report --ids')).ids
    const { handler } = await cli.json('queues receive cli-results')
    await queues(`wait cli-results ${id} --timeout 0`, { exitCode: 3 })
    await queues(`renew cli-results ${handler} --progress 0.5`)
    assert.match((await queues(`job cli-results ${id}`)).stdout, /Progress in default:? +0\.5\n/)
    await queues(`ack cli-results ${handler} --result text`, { exitCode: 2 })
    const waiting = queues(`wait cli-results ${id}`)
    await queues(`ack cli-results ${handler} --result [12345678901234567890]`)
    assert.equal((await waiting).stdout, '[12345678901234567890]\n')
    assert.match((await queues(`job cli-results ${id}`)).stdout, /Result in default:? +\[12345678901234567890\]\n/)
    const [cancelled] = (await cli.json('queues send cli-results never --ids')).ids
    await queues(`cancel cli-results ${cancelled}`)
    await queues(`wait cli-results ${cancelled}`, { exitCode: 1 })
    await queues('wait cli-results nobody', { exitCode: 5 })
    await queues('delete cli-results --yes')
  })

  await report.check('settings are stored, changed one at a time, and shown', async () => {
    const given = '--lock 10m --wait 5s --retention 14d --max-size 1048576 --max-attempts 500 --deduplication-window 1m'
    await queues(`create cli-jobs --fifo ${given} --backoff 2s --backoff-jitter 0.5`)
    await queues('update cli-jobs --backoff-max 90s --delay 1500ms --deduplicate-by-content --no-allow-source')
    const { stdout } = await queues('describe cli-jobs')
    const lines = stdout.split('\n').map((line) => line.replace(/:? {2,}/, ': '))
    assert.deepEqual(lines.slice(4, 15), [
      'Dead letters: after 500 attempts',
      'Back-off: 2s, times 2 up to 1m30s, jitter 0.5',
      'Lock: 10m',
      'Wait: 5s',
      'Delay: 1s500ms',
      'De-duplication: for 1m, by id or content',
      'Fair: no',
      'Priorities: no',
      'Largest message: 1.0 MiB',
      'Retention: 14d',
      'Allowed sources: none',
    ])
    for (const words of ['', '--lock 13h', '--backoff-jitter 2']) {
      await queues(`update cli-jobs ${words}`.trim(), { exitCode: 2 })
    }
    await queues('update cli-orders --backoff-factor 3', { exitCode: 2 })
    await queues('update cli-jobs --delay 0 --backoff 0 --no-deduplicate-by-content --deduplication-window 1h')
  })

  await report.check('a duplicate is not stored, and a locked key holds back only its own messages', async () => {
    await queues('send cli-jobs a1 --key a --deduplication-id first')
    const repeated = await cli.json('queues send cli-jobs again --key a --deduplication-id first')
    assert.deepEqual(repeated, { queue: 'cli-jobs', sent: 1, duplicates: 1 })
    await queues('send cli-jobs x y --deduplication-id both', { exitCode: 2 })
    await queues('send cli-jobs a2 --key a')
    await queues('send cli-jobs b1 --key b')
    assert.match((await queues('peek cli-jobs --key b')).stdout, /KEY .*\n0:2 +\S+ +b .* b1\n$/)
    const { stdout: input } = await queues('receive cli-jobs --lock 12h --json')
    assert.equal((await queues('receive cli-jobs --ack')).stdout, 'b1\n')

    const lockedUntil = async () =>
      (await cli.json<{ locks: { locked_until: number }[] }[]>('queues locks cli-jobs'))[0]!.locks[0]!.locked_until
    const before = await lockedUntil()
    assert.deepEqual(await cli.json('queues renew cli-jobs --lock 1h', { input }), { renewed: 1 })
    assert.ok((await lockedUntil()) < before)
    await queues('ack cli-jobs --delay 1h', { input, exitCode: 2 })
    await queues('ack cli-jobs --fail --delay 1h', { input })
    assert.match((await queues('locks cli-jobs')).stdout, /RETRY-AT\ndefault +0:0 +1 /)
  })

  await report.check('purge deletes all messages, but not with --dry-run', async () => {
    await queues('purge cli-jobs --dry-run')
    assert.equal((await cli.json<Row[]>('queues peek cli-jobs')).length, 3)
    await queues('purge cli-jobs')
    assert.deepEqual(await cli.json('queues peek cli-jobs'), [])
  })

  await report.check('a released message keeps its attempt, and a rejected one is a dead letter', async () => {
    await queues('create cli-rejects --max-attempts 2')
    await queues('send cli-rejects job')
    const receive = async () => ({ input: (await queues('receive cli-rejects --json')).stdout })
    assert.deepEqual(await cli.json('queues release cli-rejects', await receive()), { released: 1 })
    const again = await receive()
    assert.equal(JSON.parse(again.input).delivery_count, 1)
    assert.deepEqual(await cli.json('queues reject cli-rejects --reason invalid', again), { rejected: 1 })
    await queues('release cli-rejects', { ...again, exitCode: 1 })
    await deadLetters('cli-rejects', 1)
    assert.match((await queues('dead-letters cli-rejects')).stdout, /rejected .* invalid /)

    const { stdout: ids } = await queues('send cli-rejects later --ids')
    await queues('pause cli-rejects')
    assert.match((await queues('groups list cli-rejects')).stdout, / paused +\d/)
    await queues('resume cli-rejects')
    const held = await receive()
    assert.match((await queues('cancel cli-rejects', { input: ids, exitCode: 1 })).stdout, /too_late/)
    assert.deepEqual(await cli.json('queues postpone cli-rejects --delay 1h', held), { postponed: 1 })
    assert.deepEqual(await cli.json(`queues cancel cli-rejects ${ids.trim()}`), [
      { id: ids.trim(), result: 'cancelled' },
    ])
  })

  await report.check("a group's limits are changed one by one, and a pause can have an end", async () => {
    await queues('create cli-limits')
    assert.match((await queues('limit cli-limits')).stdout, /has no limits/)
    await queues('limit cli-limits --rate 60/60s --concurrency 5')
    const { limits } = await cli.json('queues limit cli-limits --concurrency off --key-concurrency 2')
    assert.deepEqual(limits, { rate: '60/m', key_concurrency: 2 })
    assert.match((await queues('groups list cli-limits')).stdout, /rate 60\/m, concurrency per key 2/)
    assert.match((await queues('limit cli-limits --key-rate 10', { exitCode: 2 })).stderr, /a count and a period/)
    assert.match((await queues('pause cli-limits --for 1h')).stdout, /for 1h/)
    assert.match((await queues('groups list cli-limits')).stdout, / paused /)
    await queues('delete cli-limits --yes')
  })

  await report.check('jobs are listed, found by their ids and retried, and control characters stay text', async () => {
    const reason = `\x1b[2J${'the mail server is down; '.repeat(20)}\nat send()`
    await queues('create cli-states')
    const hold = async (body: string, ...outcome: string[]) => {
      const id = (await cli.run(['queues', 'send', 'cli-states', body, '--ids'])).stdout.trim()
      const { stdout: input } = await queues('receive cli-states --lock 1h --json')
      if (outcome.length > 0) await cli.run(['queues', ...outcome, 'cli-states', '--reason', reason], { input })
      return id
    }
    const running = await hold('\x1b]0;title\x07')
    const failing = await hold(BODY, 'ack', '--fail', '--delay', '1h')
    const dead = await hold('bad', 'reject')
    await hold('other', 'ack', '--fail', '--delay', '1h')
    await deadLetters('cli-states', 1)
    const jobs = await cli.json<Row[]>('queues jobs cli-states')
    assert.deepEqual(column(jobs, 'state'), ['running', 'retrying', 'retrying', 'dead'])
    assert.deepEqual(column(jobs, 'last_error'), [undefined, reason, reason, reason])
    const { stdout } = await queues('jobs cli-states')
    assert.doesNotMatch(stdout, /[^\P{Cc}\n]/u)
    for (const text of [running, BODY, JSON.stringify(reason).slice(1, -1)]) assert.ok(stdout.includes(text), text)
    assert.match((await queues('jobs cli-states --state failing --max 1')).stderr, /Only the first 1 retrying/)
    assert.match((await queues(`job cli-states ${failing}`)).stdout, /\ndefault +retrying +1 .*\\nat send\(\)\n$/)
    await queues('job cli-states no/such', { exitCode: 5 })
    await queues('retry cli-states', { exitCode: 2 })
    const results = await cli.json<Row[]>(`queues retry cli-states ${failing} ${dead} ${running} none`, { exitCode: 1 })
    assert.deepEqual(column(results, 'result'), ['retried', 'redriven', 'not_waiting', 'not_found'])
    await queues('retry cli-states --all')
    assert.deepEqual(column(await cli.json('queues jobs cli-states --state retrying'), 'next_at'), [
      undefined,
      undefined,
    ])
    await queues('pause cli-states')
    assert.match((await queues('list')).stdout, /PAUSED\n(.*\n)*cli-states .* default\n/)
    await queues('delete cli-states')
  })

  await report.check('a dead letter shows its reason, and is moved back from a dead letter queue', async () => {
    await queues('create cli-source --max-attempts 1')
    await queues('send cli-source job')
    await cli.run(['queues', 'receive', 'cli-source', '--fail', '--reason', 'no such account'])
    await deadLetters('cli-source', 1)
    assert.match((await queues('dead-letters cli-source')).stdout, /REASON.*\n.* no such account /)
    await queues('discard cli-source --all')
    await queues('create cli-failed --allow-source cli-source')
    assert.match(
      (await queues('update cli-source --dead-letter-queue cli-failed')).stdout,
      /1 attempt, into cli-failed/,
    )
    await queues('send cli-source other')
    await queues('receive cli-source --fail')
    await queues('receive cli-failed --wait 60s --lock 0')
    await queues('move cli-failed')
    assert.equal((await queues('receive cli-source --wait 60s --ack')).stdout, 'other\n')
    assert.match((await queues('moves cli-failed')).stdout, / (running|completed) /)
    await queues('moves cli-failed --cancel none', { exitCode: 5 })
  })

  await report.check('a schedule is set, sends its message, is applied from a file and is deleted', async () => {
    await queues('create cli-timed')
    const schedule = `{ name: tick, queue: cli-timed, cron: '* * * * * *', body: '${BODY}' }`
    cli.writeFile('timed.yaml', `version: 1\nschedules: [${schedule}]\n`)
    await queues(`schedules set cli-timed tick ${BODY} --cron @yearly --time-zone Asia/Tokyo`)
    assert.match((await queues('schedules list cli-timed')).stdout, /tick +@yearly +Asia\/Tokyo .* admin +active/)
    assert.ok((await queues('schedules describe cli-timed tick')).stdout.includes(BODY))
    assert.match((await cli.run('apply timed.yaml')).stdout, /^update schedule cli-timed\/tick: cron .* -> UTC\n/)
    assert.equal((await queues('receive cli-timed --wait 60s --max 1 --ack')).stdout, `${BODY}\n`)
    assert.match((await queues('schedules pause cli-timed tick')).stdout, /It is paused/)
    assert.match((await queues('schedules resume cli-timed tick')).stdout, /It is next due at/)
    await queues('schedules delete cli-timed tick')
    await queues('schedules describe cli-timed tick', { exitCode: 5 })
    await queues('delete cli-timed')
  })

  await report.check('logout revokes the token, and an access key signs requests', async () => {
    const [{ token }] = JSON.parse(readFileSync(tokens, 'utf8'))
    await cli.run('logout')
    await queues('list', { env: { MILENA_TOKEN: token }, exitCode: 4 })
    const admin = await logIn(new URL(url).host)
    const headers = { 'X-Auth-Token': admin.token }
    const { users } = JSON.parse(await (await fetch(`${url}/v3/users?name=admin`, { headers })).text())
    const response = await fetch(`${url}/v3.0/OS-CREDENTIAL/credentials`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ credential: { user_id: users[0].id } }),
    })
    const { access, secret } = JSON.parse(await response.text()).credential
    const env = { MILENA_ACCESS_KEY: access, MILENA_SECRET_KEY: secret }
    await queues('delete cli-lines', { env })
    await queues('describe cli-lines', { env, exitCode: 5 })
  })
}
