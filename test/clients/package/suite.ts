// The packages as users get them, from `npm run release` and from a git URL: installed into an empty project and used
// there, without this repository and its development dependencies. The git URL installs HEAD, not uncommitted
// changes.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Kafka, logLevel } from 'kafkajs'
import { sum } from '../../../protocol/sum.ts'
import { until } from '../../harness/until.ts'
import { expect, type Report, run, type Target } from '../harness.ts'
import { checkArchive } from './archive.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const node = process.execPath
const INSTALL_TIMEOUT_MS = 600_000
const QUIETLY = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))
const { version } = readJson(root, 'package.json')
const MAX_JOBS_SIZE = 300_000

/** As Jest loads a package: CommonJS, dynamic imports refused, and an Error that is not Node's. */
const REQUIRED = `
const { readFileSync } = require('node:fs')
const vm = require('node:vm')

const context = vm.createContext({ Uint8Array, ArrayBuffer })
for (const name of Object.getOwnPropertyNames(globalThis)) {
  if (!vm.runInContext('typeof ' + name + " !== 'undefined'", context)) context[name] = globalThis[name]
}
const path = require.resolve('milena')
const parameters = ['exports', 'require', 'module', '__filename', '__dirname']
const options = { filename: path, parsingContext: context }
const module_ = { exports: {} }
const ownRequire = require('node:module').createRequire(path)
vm.compileFunction(readFileSync(path, 'utf8'), parameters, options)(module_.exports, ownRequire, module_, path, '')

const { Broker, Cluster } = module_.exports
const properties = { 'log.dirs': __dirname + '/data' }
Broker.start({ registry: true, properties: { ...properties, 'milena.service.listeners': 'http://127.0.0.1:0' } })
  .then(async (broker) => {
    const script = await fetch(broker.serviceUrls[0] + '/console/main.js')
    if ((await script.text()).includes('Log in to Milena')) console.log('served the console')
    const body = JSON.stringify({ schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message M {}' })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    if ((await fetch(broker.registryUrls[0] + '/subjects/s/versions', request)).ok) console.log('registered a schema')
    return broker
  })
  .then((broker) => broker.stop())
  .then(() => Broker.start({ properties }))
  .then((broker) => broker.stop())
  .then(() => Cluster.start())
  .then((cluster) => cluster.crashNode(1).then(() => cluster.restartNode(1)).then(() => cluster.stop()))
  .then(() => console.log('started twice'))
`

/** The library has to find the package's command. A broker in memory refuses instances. */
const WITH_INSTANCE = `
const { Broker } = require('milena')
const password = 'Test-password-1'

async function order(properties) {
  const service = { 'milena.service.listeners': 'http://127.0.0.1:0', 'milena.service.admin.password': password }
  const broker = await Broker.start({ properties: { ...service, ...properties } })
  const domain = { name: 'default' }
  const identity = { methods: ['password'], password: { user: { name: 'admin', password, domain } } }
  const body = JSON.stringify({ auth: { identity, scope: { project: { name: 'default', domain } } } })
  const login = await fetch(broker.serviceUrls[0] + '/v3/auth/tokens', { method: 'POST', body })
  const url = broker.serviceUrls[0] + '/v2/' + (await login.json()).token.project.id + '/instances'
  const headers = { 'X-Auth-Token': login.headers.get('x-subject-token') }
  const ordered = '{"name":"packaged","ssl_enable":false}'
  const created = await (await fetch(url, { method: 'POST', headers, body: ordered })).json()
  let status = created.error_msg ?? 'CREATING'
  while (status === 'CREATING') {
    await new Promise((resolve) => setTimeout(resolve, 50))
    status = (await (await fetch(url + '/' + created.instance_id, { headers })).json()).status
  }
  await broker.stop()
  console.log(status)
}
order({}).then(() => order({ 'log.dirs': __dirname + '/service-data' }))
`

const TYPED = `
import { Broker, type BrokerOptions, ConfigError } from 'milena'
const options: BrokerOptions = { properties: { 'num.partitions': '3' } }
export const started: Promise<Broker> = Broker.start(options)
export const bootstrap: Promise<string> = started.then((broker) => broker.bootstrap)
export const forJobs: Promise<WorkerOptions> = started.then((broker) => ({ connection: broker.jobsConnection }))
export const isFault = (error: unknown): error is ConfigError => error instanceof ConfigError
// @ts-expect-error: it is a text, and not just anything.
export const port: Promise<number> = started.then((broker) => broker.bootstrap)
`

/** Follows the imports. A job that is rejected with the other build's class must not be retried. */
const JOBS = `
Broker.start({ jobs: true }).then(async (broker) => {
  const connection = broker.jobsConnection
  const queue = new Queue('mail', { connection })
  await queue.create()
  await Promise.all([queue.send('bad'), queue.send('good')])
  const work = (job) => {
    console.log('ran ' + job.body)
    if (job.body === 'bad') throw new RejectJob('no address')
  }
  const worker = new Worker('mail', work, { connection })
  await new Promise((resolve) => worker.on('completed', resolve))
  await worker.close()
  await broker.stop()
})
`
const JOBS_IMPORTS = {
  'jobs.mjs': `import { createRequire } from 'node:module'
    import { Broker } from 'milena'
    import { Queue, Worker } from 'milena/jobs'
    const { RejectJob } = createRequire(import.meta.url)('milena/jobs')`,
  'jobs.cjs': `const { Broker } = require('milena')
    const { Queue, RejectJob, Worker } = require('milena/jobs')`,
}

const TYPED_JOBS = `
import { type Job, PostponeJob, Queue, ServiceError, Worker, type WorkerOptions } from 'milena/jobs'
type Mail = { to: string }
export const workerOptions: WorkerOptions = { concurrency: 2 }
const queue: Queue<Mail> = new Queue<Mail>('mail')
export const id: Promise<string> = queue.send({ to: 'ada' }, { delayMs: 1 })
export const worker: Worker<Mail> = new Worker('mail', (job: Job<Mail>) => job.body.to.length)
worker.on('completed', (job) => job.body.to.length)
export const postponed = new PostponeJob(1)
export const statusOf = (error: unknown) => error instanceof ServiceError && error.status
// @ts-expect-error: the body has another type.
queue.send({ to: 1 })
// @ts-expect-error: a priority is a word.
queue.send({ to: 'ada' }, { priority: 1 })
// @ts-expect-error: the body has no such member.
new Worker<Mail>('mail', (job) => job.body.from)
interface Dated { at: Date; maybe?: Date; all: Date[]; any: unknown; next?: Dated; format(): string }
new Worker<Dated>('mail', ({ body }): (string | undefined)[] => [body.at, body.maybe, body.all[0], body.next?.at])
new Worker<Dated>('mail', (job) => job.body.any)
// @ts-expect-error: a Date arrives as a string.
new Worker<Dated>('mail', (job) => job.body.at.getTime())
// @ts-expect-error: a method does not arrive.
new Worker<Dated>('mail', (job) => job.body.format())
`

export async function suite(_target: Target, report: Report): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'milena-package-'))
  const packed = join(folder, 'packed')
  const cloned = join(folder, 'cloned')
  const tarball = join(folder, `milena-${version}.tgz`)
  try {
    await report.check('the archive, the package and the chart are built, with checksums', () => release(folder))
    await checkArchive(report, folder)
    await report.check('npm pack: is installed', () => install(packed, tarball))
    await checkUse(report, 'npm pack', packed)
    await checkJobsPackage(report, join(folder, `milena-jobs-${version}.tgz`), join(folder, 'jobs'), packed)
    await report.check('a global installation has the tested dependencies', async () => {
      const prefix = join(folder, 'global')
      await run('npm', ['install', '--global', '--prefix', prefix, ...QUIETLY, tarball])
      checkDependencies(join(prefix, 'lib'))
      assert.equal(await run(join(prefix, 'bin', 'milena'), ['--version']), version)
    })
    await report.check('git URL: is installed', () => install(cloned, `git+${pathToFileURL(root)}`))
    await checkUse(report, 'git URL', cloned)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Files of earlier builds must not stand in for what `prepack` fails to build. */
async function release(folder: string): Promise<void> {
  rmSync(join(root, 'dist', 'broker'), { recursive: true, force: true })
  await run('npm', ['run', 'release', '--', '--cpu', process.arch, folder], {
    cwd: root,
    timeoutMs: INSTALL_TIMEOUT_MS,
  })
  const name = `milena-${version}.tgz`
  const files = [`milena-${version}-linux-${process.arch}.tar.gz`, name, `milena-jobs-${version}.tgz`, `helm/${name}`]
  const checked = await run('sha256sum', ['--check', 'SHA256SUMS'], { cwd: folder })
  assert.deepEqual(
    checked.split('\n'),
    files.map((file) => `${file}: OK`),
  )
  assert.doesNotMatch(await run('tar', ['-xzOf', join(folder, name), 'package/package.json']), /"prepare"/)
  expect(await run('tar', ['-tzf', join(folder, 'helm', name)]), /^milena\/Chart\.yaml$/m, /^milena\/templates\/./m)
}

/** Each dependency that the lock file has for every platform is there once, and nothing that it does not have. */
function checkDependencies(cwd: string): void {
  const nameIn = (path: string) => path.replace(/^.*node_modules\/|\/package\.json$/g, '')
  const installed = globSync('**/node_modules/{*,@*/*}/package.json', { cwd })
    .map((path) => `${nameIn(path)}@${readJson(cwd, path).version}`)
    .filter((name) => !name.startsWith('milena@'))
  const locked = Object.entries<Record<string, unknown>>(readJson(root, 'package-lock.json').packages)
    .filter(([path, { dev }]) => path !== '' && !dev)
    .map(([path, { version, optional }]) => ({ name: `${nameIn(path)}@${version}`, optional }))
  const expected = locked.filter(({ name, optional }) => !optional || installed.includes(name))
  assert.deepEqual(installed.sort(), expected.map(({ name }) => name).sort())
}

async function install(project: string, source: string): Promise<void> {
  mkdirSync(project)
  await run('npm', ['init', '--yes'], { cwd: project })
  await run('npm', ['install', ...QUIETLY, source], { cwd: project, timeoutMs: INSTALL_TIMEOUT_MS })
}

async function checkUse(report: Report, source: string, cwd: string): Promise<void> {
  await report.check(`${source}: has the tested dependencies`, () => checkDependencies(cwd))
  await report.check(`${source}: tells its version and its usage`, async () => {
    const milena = join(cwd, 'node_modules', 'milena', 'dist', 'cli', 'milena.js')
    assert.equal((await run(node, [milena, '--version'])).trim(), version)
    expect(await run(node, [milena, '--help']), /milena serve/)
  })
  await report.check(`${source}: npx milena serve serves a client and the README's examples, and stops at Ctrl-C`, () =>
    serveByNpx(cwd, (env) => runReadme(cwd, env)),
  )
  await report.check(`${source}: the manual's example passes, and its process ends`, async () => {
    await run('npm', ['install', ...QUIETLY, '@platformatic/kafka@2'], { cwd, timeoutMs: INSTALL_TIMEOUT_MS })
    writeFileSync(join(cwd, 'letters.test.mjs'), manualExample())
    expect(await run(node, ['--test', '--test-reporter=tap'], { cwd }), /^ok 1 - a letter arrives$/m, /^# fail 0$/m)
  })
  await report.check(`${source}: is required by CommonJS, as Jest does it`, async () => {
    writeFileSync(join(cwd, 'required.cjs'), REQUIRED)
    const output = await run(node, [join(cwd, 'required.cjs')], { cwd })
    expect(output, /^served the console$/m, /^registered a schema$/m, /^started twice$/m)
  })
  await report.check(`${source}: runs a dedicated instance, unless it is in memory`, async () => {
    writeFileSync(join(cwd, 'instance.cjs'), WITH_INSTANCE)
    expect(await run(node, [join(cwd, 'instance.cjs')], { cwd }), /in memory is not supported/, /^RUNNING$/m)
  })
  await report.check(`${source}: runs jobs with import and with require, and its process ends`, async () => {
    for (const [name, imports] of Object.entries(JOBS_IMPORTS)) {
      writeFileSync(join(cwd, name), imports + JOBS)
      assert.equal(await run(node, [join(cwd, name)], { cwd }), 'ran bad\nran good')
    }
  })
  await report.check(`${source}: has types for modules of both kinds`, async () => {
    // Importing a name that has no declaration is an error.
    const names = Object.keys(await import('../../../broker/index.ts')).map((name) => `${name} as Exported${name}`)
    await checkTypes(cwd, `${TYPED}${TYPED_JOBS}export { ${names.join(', ')} } from 'milena'\n`)
  })
}

/** The node and its commands come from the project `withBroker`. */
async function checkJobsPackage(report: Report, tarball: string, cwd: string, withBroker: string): Promise<void> {
  const renamed = (code: string) => code.replaceAll('milena/jobs', 'milena-jobs')
  await report.check('milena-jobs: is installed alone, and is small', async () => {
    await install(cwd, tarball)
    assert.deepEqual(globSync('**/node_modules/*', { cwd }), [join('node_modules', 'milena-jobs')])
    const sizes = globSync('node_modules/milena-jobs/*', { cwd }).map((path) => statSync(join(cwd, path)).size)
    assert.ok(sum(sizes) < MAX_JOBS_SIZE, `it has ${sum(sizes)} bytes`)
  })
  await report.check("milena-jobs: runs its own and the README's example, with import and with require", () =>
    serveByNpx(withBroker, async (variables) => {
      const printed = await run('npx', ['--no', 'milena', 'jobs-env', '--json'], { cwd: withBroker, env: variables })
      const runExample = (name: string, code: string) => {
        writeFileSync(join(cwd, name), code)
        return run(node, [name], { cwd, env: JSON.parse(printed.slice(printed.indexOf('{'))) })
      }
      const imported = renamed(blockWith('README.md', 'new Worker('))
      const required = `(async () => {${imported.replace(/^import (.*) from (.*)/, 'const $1 = require($2)')}})()`
      assert.equal(await runExample('mail.mjs', imported), blockWith('README.md', 'writing to milena').trim())
      assert.equal(await runExample('mail.cjs', required), blockWith('README.md', 'writing to milena').trim())
      const own = blockWith(join(cwd, 'node_modules', 'milena-jobs', 'README.md'), 'new Worker(')
      assert.equal(await runExample('own.mjs', own), 'writing to milena@example.com')
    }),
  )
  await report.check('milena-jobs: has types for modules of both kinds', async () => {
    const names = Object.keys(await import('../../../jobs/index.ts')).map((name) => `${name} as Exported${name}`)
    await checkTypes(cwd, renamed(`${TYPED_JOBS}export { ${names.join(', ')} } from 'milena/jobs'\n`))
  })
}

async function checkTypes(cwd: string, code: string): Promise<void> {
  const modules = join(root, 'node_modules')
  const types = ['--types', 'node', '--typeRoots', join(modules, '@types')]
  const files = ['typed.mts', 'typed.cts'].map((name) => join(cwd, name))
  for (const file of files) writeFileSync(file, code)
  const tsc = join(modules, 'typescript', 'bin', 'tsc')
  const options = ['--ignoreConfig', '--noEmit', '--strict', '--target', 'es2022', '--module', 'node16']
  await run(node, [tsc, ...options, ...types, ...files])
}

/** The first block of code on a page that has this text. */
function blockWith(page: string, text: string): string {
  const blocks = readFileSync(resolve(root, page), 'utf8').matchAll(/^```\w*\n(.*?)^```$/gms)
  return Array.from(blocks, ([, code]) => code!).find((code) => code.includes(text)) ?? assert.fail(`no ${text}`)
}

function manualExample(): string {
  const example = blockWith('docs/start/install.md', 'Broker.start(')
  assert.match(example, /^ +assert\b/m)
  return example
}

/** The README is written for a clone, whose `./milena` is a project's `npx milena`. */
async function runReadme(cwd: string, env: Variables): Promise<void> {
  const runBlock = (text: string) => {
    const commands = blockWith('README.md', text).replaceAll('./milena', 'npx --no milena')
    return run('bash', ['-eo', 'pipefail', '-c', commands], { cwd, env })
  }
  expect(await runBlock('milena produce'), /^Dear Milena$/m)
  writeFileSync(join(cwd, 'mail.js'), blockWith('README.md', 'new Worker('))
  await run('npm', ['pkg', 'set', 'type=module'], { cwd })
  const printed = await runBlock('node mail.js')
  assert.ok(printed.endsWith(blockWith('README.md', 'writing to milena').trim()), printed)
}

/** With which commands reach a node. */
type Variables = Readonly<Record<string, string>>

async function serveByNpx(cwd: string, use: (variables: Variables) => Promise<void>): Promise<void> {
  // --no: a command that is missing from the project is an error, and not fetched from the registry.
  const args = ['--no', 'milena', 'serve', '--listen', '127.0.0.1:0', '--service', '127.0.0.1:0']
  // A process group of its own lets a signal reach npx and the broker together, as one from a terminal does.
  const npx = spawn('npx', args, { cwd, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  await once(npx, 'spawn')
  let output = ''
  let isClosed = false
  for (const stream of [npx.stdout, npx.stderr]) {
    stream.on('data', (text) => {
      output += text
    })
  }
  npx.on('close', () => {
    isClosed = true
  })
  try {
    await until('the ready line', () => isClosed || output.includes(', ready in '))
    const [, address, clusterId] = / serves (\S+) .*, cluster (\S+), /.exec(output) ?? assert.fail(output)
    const admin = new Kafka({ brokers: [address!], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    const cluster = await admin.describeCluster().finally(() => admin.disconnect())
    assert.equal(cluster.clusterId, clusterId)
    await until("the console's address", () => /the console .*http:\S+/.test(output))
    const page = await fetch(/the console .*(http:[\d/.:]+)/.exec(output)![1]!)
    expect(await page.text(), /<title>Milena</)
    await use({
      MILENA_BOOTSTRAP: address!,
      MILENA_SERVICE: new URL(page.url).origin,
      // Commands read this file by themselves only at the default port.
      MILENA_USER: 'admin',
      MILENA_PASSWORD: readFileSync(join(cwd, 'data', 'milena-admin-password'), 'utf8').trim(),
      XDG_CONFIG_HOME: cwd,
    })
    process.kill(-npx.pid!, 'SIGINT')
    await until('the stop', () => isClosed)
    expect(output, /^milena has stopped$/m)
  } finally {
    if (!isClosed) process.kill(-npx.pid!, 'SIGKILL')
  }
}
