// The connection to a server. A script in the place of ssh opens a shell on this machine, and notes who logs in.

import { randomBytes } from 'node:crypto'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { ExitCode } from '../../../cli/failure.ts'
import { SshConnection } from '../../../cli/servers/ssh.ts'

/** The local user is alice. The server's answer to each user is the script in the file of that name. */
const SSH = `cd "$(dirname "$0")"
case "$*" in
  -G*-F*) echo user alice; exit ;;
  -G*) echo "debug1: Reading configuration data $PWD/config" >&2; sed 's/^User/user/' config; echo user alice; exit ;;
esac
for word; do case $word in -l*) user=\${word#-l} ;; esac; done
echo $user >> logins
[ -e $user ] || { echo 'Permission denied (publickey).' >&2; exit 255; }
. ./$user
exec sh -c "$word"`
const TOOLS = { ssh: SSH, id: 'echo 1000', sudo: 'shift; exec "$@"', flock: 'shift 2; exec "$@"' }

function connect(t, files: Record<string, string>, user?: string) {
  const folder = mkdtempSync(join(tmpdir(), 'milena-ssh-'))
  for (const [name, text] of Object.entries({ config: '', logins: '', ...files }))
    writeFileSync(join(folder, name), text)
  for (const [name, text] of Object.entries(TOOLS)) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${files[name] ?? text}\n`)
    chmodSync(join(folder, name), 0o755)
  }
  const { PATH } = process.env
  process.env['PATH'] = `${folder}:${PATH}`
  const connection = new SshConnection('server', user, { note() {}, progress() {} })
  t.teardown(() => {
    connection.close()
    rmSync(folder, { recursive: true })
    process.env['PATH'] = PATH
  })
  return { connection, folder, logins: () => readFileSync(join(folder, 'logins'), 'utf8').trim().split('\n') }
}

const failureOf = (promise) => promise.then(null, (error) => error)

for (const [fact, files, expected, user] of [
  ['root logs in if no User is configured', { root: '', alice: '' }, ['root']],
  ['the local user follows if root is refused', { alice: '' }, ['root', 'alice']],
  ['a configured User comes first', { config: 'User admin\n', root: '', admin: '' }, ['admin']],
  ["so does one that has the local user's name", { config: 'User alice\n', root: '', alice: '' }, ['alice']],
  ['root follows if the configured User is refused', { config: 'User admin\n', root: '' }, ['admin', 'root']],
  ['--ssh-user overrides the configuration', { config: 'User admin\n', admin: '', ops: '' }, ['ops'], 'ops'],
  ['an empty --ssh-user, as from an unset variable, counts as none', { root: '' }, ['root'], ''],
]) {
  t.test(fact, async (t) => {
    const { connection, logins } = connect(t, files, user)
    t.equal(await connection.run('echo hello'), 'hello\n')
    t.strictSame(logins(), expected)
  })
}

for (const [fact, files, exitCode, message] of [
  ['a refused key', {}, ExitCode.DENIED, /root@server was refused: Permission denied.*alice@server was refused/],
  ['a refusal on stdout', { root: 'echo Log in as ubuntu.; exit 142' }, ExitCode.DENIED, /Log in as ubuntu/],
  [
    'a password for sudo',
    { alice: '', sudo: 'echo a password is required >&2; exit 1' },
    ExitCode.DENIED,
    /alice@server cannot use sudo: a password is required$/,
  ],
  ['a dead server', { root: 'echo No route to host >&2; exit 255' }, ExitCode.UNREACHABLE, /^root@server: No route/],
  [
    'a silent jump host',
    { config: 'proxyjump gate\n', root: 'exit 255' },
    ExitCode.UNREACHABLE,
    /may be its ProxyJump/,
  ],
  ['a broken configuration', { root: 'echo Bad configuration option >&2; exit 255' }, ExitCode.FAILED, /Bad conf/],
]) {
  t.test(`${fact} is reported as such`, async (t) => {
    t.match(await failureOf(connect(t, files).connection.run('true')), { exitCode, message })
  })
}

t.test('the log level and the locale are fixed, and a newer option only if ssh knows it', async (t) => {
  const { connection } = connect(t, { config: 'stdinnull yes\n', root: 'export WORDS="$*" LC_ALL=POSIX' })
  const printed = await connection.run('echo "$LC_ALL $WORDS"')
  t.match(printed, /^C .* -oLogLevel=INFO .* -oStdinNull=no /)
  t.notMatch(printed, /SessionType/)
})

t.test("scripts share one login, and get neither its greeting nor each other's output or input", async (t) => {
  const { connection, logins } = connect(t, { root: 'echo Welcome; echo Beware >&2' })
  const scripts = ['cat; printf é', 'echo lost; echo why >&2; false; echo never', 'exit 255', "echo 'a  $b'"]
  const [first, second, third, fourth] = await Promise.all(scripts.map((one) => failureOf(connection.run(one))))
  t.strictSame([first, fourth], ['é', 'a  $b\n'])
  t.match(second, { message: /^server: why$/, exitCode: ExitCode.FAILED })
  t.equal(third.exitCode, ExitCode.FAILED)
  t.strictSame(logins(), ['root'])
})

t.test('an upload arrives whole, and one that fails is not run as commands', async (t) => {
  const { connection, folder, logins } = connect(t, { root: '' })
  const bytes = randomBytes(1_000_000)
  await connection.upload(bytes, join(folder, 'a copy'), 'copying')
  t.ok(readFileSync(join(folder, 'a copy')).equals(bytes))
  const commands = Buffer.from(`echo ran >> '${folder}/logins'\n`.repeat(10_000))
  t.match(await failureOf(connection.upload(commands, join(folder, 'none/file'), 'copying')), { message: /none\/file/ })
  t.equal(await connection.run('echo again'), 'again\n')
  t.strictSame(logins(), ['root', 'root'])
})
