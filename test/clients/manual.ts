// Runs the `sh` blocks of the manual as they are printed. Needs root, iproute2 and the tools that the pages use.
//
//   node test/clients/manual.ts [--print] [PAGE…]
//
// With --print, it also shows what each block has printed, from which a page's samples of output are taken.
//
// The blocks of a page run in one shell, in order, and the first command that fails ends the page. The shell starts in
// an empty directory in which `npm start`, `npm run cluster`, `./milena`, `milena`, `npx milena` and the package's
// exports work, and in which the Kafka and SQS clients and OpenTelemetry are installed. It has a network of its own
// with loopback alone, so the default ports are free, and every process that it starts ends with it.
//
// A comment on the line before a block changes how the block is run:
//
//   <!-- test: server -->          It serves until Ctrl-C. The page goes on once the block has printed its ready line.
//   <!-- test: server TEXT -->     The same, once it has printed the text.
//   <!-- test: restart -->         As `server`, after stopping the servers of the earlier blocks.
//   <!-- test: stop -->            It runs after stopping the servers of the earlier blocks.
//   <!-- test: interrupt TEXT -->  It gets Ctrl-C once it has printed the text, and must then end without an error.
//   <!-- test: kill TEXT -->       It is ended with kill -9 once it has printed the text.
//   <!-- test: fails -->           It must end with an error.
//   <!-- test: retry -->           It is repeated until it succeeds and prints the output that the page shows for it.
//   <!-- test: output -->          The previous block must have printed each of its lines; … stands for any text.
//   <!-- test: file NAME -->       It is saved under that name, whatever its language.
//   <!-- test: skip REASON -->     It cannot run here.

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Child } from '../harness/child.ts'
import { milenaCommand } from './built.ts'
import { expect, Report } from './harness.ts'
import { forgetAwsSettings } from './sqs/environment.ts'
import { npmModules, sqsModules } from './sqs/install.ts'

const PAGES = [
  'README.md',
  'docs/start/install.md',
  'docs/start/first-cluster.md',
  'docs/start/first-queue.md',
  'docs/guides/configure.md',
  'docs/guides/data-protection.md',
  'docs/guides/mirrors.md',
  'docs/guides/monitor.md',
  'docs/guides/queues-over-rest.md',
  'docs/guides/reliable-worker.md',
  'docs/guides/replace.md',
  'docs/guides/restore.md',
  'docs/guides/schema-registry.md',
  'docs/guides/security.md',
  'docs/guides/tiered-storage.md',
  'docs/guides/backups.md',
  'docs/reference/jobs.md',
  'docs/reference/other-clusters.md',
]

/** A reference assumes a running node. Each of these gets one, and then the commands that it takes for granted. */
const REFERENCES: Readonly<Record<string, () => string>> = {
  'docs/guides/recipes.md': () => '',
  'docs/reference/cli.md': () =>
    'echo one | milena produce orders\nmilena profiles set other --bootstrap 127.0.0.1:9092',
  'docs/reference/delay-and-views.md': () => '',
  'docs/reference/instances.md': () => '',
  'docs/reference/logging.md': () => '',
  'docs/reference/queues.md': () => `milena queues create orders --group billing
id=$(milena queues send orders one --ids)
milena queues receive orders --wait 30s --fail --delay 1h`,
  'docs/reference/rest.md': () => '',
}

const checkout = join(import.meta.dirname, '..', '..')
const ISOLATED = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc']

const PRELUDE = `set -eo pipefail
ip link set lo up
servers=()
await_ready() {
  until grep -qsF "$2" "$1"; do kill -0 "\${servers[-1]}"; sleep 0.1; done
}
stop_servers() {
  for group in "\${servers[@]}"; do kill -TERM -- "-$group"; done
  for group in "\${servers[@]}"; do while kill -0 -- "-$group" 2>/dev/null; do sleep 0.1; done; done
  servers=()
}
signal_last() {
  local group=\${servers[-1]}
  unset 'servers[-1]'
  kill "-$1" -- "-$group"
  wait "$group"
}`

/** With a pause of half a second, a block that is marked `retry` gets at least a minute. */
const MAX_ATTEMPTS = 120

interface Block {
  readonly line: number
  readonly mark: string
  readonly argument: string
  readonly text: string
}

function blocksOf(page: string): Block[] {
  const source = readFileSync(join(checkout, page), 'utf8')
  const matches = [...source.matchAll(/^(?: *<!-- test: (\w+) ?([^\n]*?) -->\n)?( *)```(\w*)\n(.*?)^\3```$/gms)]
  const marked = matches.filter(([, mark]) => mark !== undefined)
  assert.equal(marked.length, source.split('<!-- test:').length - 1, 'a mark is not on the line before a block')
  return matches
    .filter(([, mark, , , language]) => mark !== undefined || language === 'sh')
    .map(({ 1: mark = 'run', 2: argument = '', 3: indent = '', 5: text = '', index }) => ({
      line: source.slice(0, index).split('\n').length,
      mark,
      argument,
      text: text.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
    }))
}

const patternOf = (line: string): RegExp =>
  new RegExp(
    line
      .trim()
      .replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
      .replaceAll(/ +/g, ' +')
      .replaceAll('…', '.*'),
  )

/** What a block must print, given the block that follows it. */
const expectedBy = (next: Block | undefined): RegExp[] =>
  next?.mark === 'output' ? next.text.trim().split('\n').map(patternOf) : []

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

function retryScript(text: string, log: string, expected: readonly RegExp[]): string {
  const checks = ['[ $? = 0 ]', ...expected.map(({ source }) => `grep -qP -e ${quoted(source)} ${log}`)]
  return `set +e
for ((attempt = 1; ; attempt++)); do
(\nset -e\n${text}) >${log} 2>&1
${checks.join(' && ')} && break
((attempt < ${MAX_ATTEMPTS})) || exit 1
sleep 0.5
done
set -e`
}

function scriptOf({ line, mark, argument, text }: Block, log: string, expected: readonly RegExp[]): string {
  const ready = argument || ', ready in '
  // Job control gives the server a process group, which a signal reaches as a whole, as one from a terminal does.
  const server = `set -m\n(\n${text}) >${log} 2>&1 &\nservers+=($!)\nset +m\nawait_ready ${log} '${ready}'`
  const commands = `{\n${text}} >${log} 2>&1`
  switch (mark) {
    case 'run':
      return commands
    case 'server':
      return server
    case 'restart':
      return `stop_servers\n${server}`
    case 'stop':
      return `stop_servers\n${commands}`
    case 'interrupt':
      return `${server}\nsignal_last INT`
    case 'kill':
      return `${server}\nsignal_last KILL || [ $? = 137 ]`
    case 'retry':
      return retryScript(text, log, expected)
    case 'fails':
      return `set +e\n(\nset -e\n${text}) >${log} 2>&1\n[ $? != 0 ] || exit 1\nset -e`
    case 'file':
      return `cat >'${argument}' 2>${log} <<'END_OF_BLOCK'\n${text}END_OF_BLOCK`
    case 'output':
      return ''
    case 'skip':
      assert.notEqual(argument, '', `line ${line}: a skipped block needs a reason`)
      return ''
    default:
      throw new Error(`line ${line}: ${mark} is no mark`)
  }
}

/** A directory that behaves like a clone, without the steps that install and build. */
function prepare(scratch: string): string {
  const clone = join(scratch, 'clone')
  const bin = join(scratch, 'bin')
  for (const directory of [clone, bin]) mkdirSync(directory)
  const command = [process.execPath, ...milenaCommand(checkout)].map((word) => `'${word}'`).join(' ')
  writeFileSync(join(bin, 'milena'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
  writeFileSync(join(bin, 'npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
  symlinkSync(process.execPath, join(bin, 'node'))
  symlinkSync(join(bin, 'milena'), join(clone, 'milena'))
  symlinkSync(join(checkout, 'dist'), join(clone, 'dist'))
  symlinkSync(modules, join(clone, 'node_modules'))
  mkdirSync(join(scratch, 'node_modules'))
  symlinkSync(join(checkout, 'node_modules', '@platformatic'), join(scratch, 'node_modules', '@platformatic'))
  symlinkSync(join(tracingModules, '@opentelemetry'), join(scratch, 'node_modules', '@opentelemetry'))
  const { name, type, exports, scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
  const { start, cluster } = scripts
  writeFileSync(join(clone, 'package.json'), JSON.stringify({ name, type, exports, scripts: { start, cluster } }))
  return `export PATH='${bin}':$PATH XDG_CONFIG_HOME='${scratch}' npm_config_update_notifier=false\ncd '${clone}'`
}

/** These blocks are on no line of the page. */
function setUpOf(page: string): Block[] {
  if (REFERENCES[page] === undefined) return []
  return [
    { line: -1, mark: 'server', argument: '', text: 'npm start\n' },
    { line: 0, mark: 'run', argument: '', text: `${REFERENCES[page]()}\ntrue\n` },
  ]
}

async function runPage(page: string, scratch: string): Promise<void> {
  assert.ok(blocksOf(page).length > 0, 'the page has no commands')
  const blocks = [...setUpOf(page), ...blocksOf(page)]
  const logOf = (block: Block) => join(scratch, `${block.line}.log`)
  for (const block of blocks) writeFileSync(logOf(block), '')
  const steps = blocks.map(
    (block, index) =>
      `echo 'block ${block.line}'\n${scriptOf(block, quoted(logOf(block)), expectedBy(blocks[index + 1]))}`,
  )
  const script = join(scratch, 'page.sh')
  writeFileSync(script, [PRELUDE, prepare(scratch), ...steps, 'stop_servers'].join('\n'))

  const shell = new Child('unshare', [...ISOLATED, 'bash', script])
  const outcome = await shell.exited().catch(() => 'the time limit')
  if (options.print) {
    for (const block of blocks) process.stdout.write(`--- line ${block.line}\n${readFileSync(logOf(block), 'utf8')}`)
  }
  if (outcome !== 0) {
    const last = blocks.findLast((block) => shell.lines.includes(`block ${block.line}`))
    const printed = last === undefined ? '' : readFileSync(logOf(last), 'utf8').slice(-3000)
    throw new Error(`the block at line ${last?.line} ended with ${outcome}:\n${printed}\n${shell.lines.at(-1)}`)
  }
  for (const [index, block] of blocks.entries()) {
    expect(readFileSync(logOf(block), 'utf8'), ...expectedBy(blocks[index + 1]))
  }
}

const { values: options, positionals } = parseArgs({ options: { print: { type: 'boolean' } }, allowPositionals: true })
const modules = await sqsModules()
const tracingModules = await npmModules(join(import.meta.dirname, 'tracing'))
forgetAwsSettings()
const report = new Report('manual')
for (const page of positionals.length > 0 ? positionals : [...PAGES, ...Object.keys(REFERENCES)]) {
  const scratch = mkdtempSync(join(tmpdir(), 'milena-manual-'))
  await report.check(`the commands of ${page} work as printed`, () => runPage(page, scratch))
  rmSync(scratch, { recursive: true, force: true })
}
process.stdout.write(`manual: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
