// The installed package on the oldest Node that `engines` admits and on the newest in the npm registry, or on others:
//
//   node --conditions=milena-source test/platforms/node-versions.ts [VERSION …]
//
// A version of V8 that is added to TESTED_V8 in cli/milena.mjs has to pass this test.

import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import t from 'tap'
import { realHost } from '../../host/real/host.ts'
import { BrokerProcess } from '../clients/broker-process.ts'
import { cacheDir } from '../clients/cache.ts'
import { run, sleep } from '../clients/harness.ts'
import { runKill9 } from '../clients/kill9.ts'
import { Authority, clientOptions, pemProperties } from '../harness/certificates.ts'
import { WireClient } from '../harness/wire-client.ts'

const KILLS = 3
/** From this many connections on, the command sets one more flag. */
const MANY_CONNECTIONS = 1000
/** The command sets its last flags and forces a collection within this time after the start. */
const SETTLED_AFTER_MS = 3000
const NPM_INSTALL = ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--prefix']

const root = join(import.meta.dirname, '../..')
const seed = Number(process.env['SEED'] ?? 1)
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const binaryPackage = `node-${process.platform}-${process.arch}`

async function extremeVersions(): Promise<string[]> {
  const oldest = `${/\d+\.\d+/.exec(manifest.engines.node)![0]}.0`
  return [oldest, (await run('npm', ['view', 'node', 'version', '--loglevel=error'])).trim()]
}

/** Resolves to the path of the program. */
async function installNode(version: string): Promise<string> {
  const prefix = join(cacheDir(), `node-${version}`)
  if (!existsSync(prefix)) {
    mkdirSync(cacheDir(), { recursive: true })
    const incomplete = mkdtempSync(`${prefix}-`)
    await run('npm', [...NPM_INSTALL, incomplete, `${binaryPackage}@${version}`])
    renameSync(incomplete, prefix)
  }
  return join(prefix, 'node_modules', binaryPackage, 'bin', 'node')
}

t.setTimeout(900_000)
const project = mkdtempSync(join(tmpdir(), 'milena-node-versions-'))
t.teardown(() => rmSync(project, { recursive: true, force: true }))
await run('npm', ['pack', '--pack-destination', project], { cwd: root })
await run('npm', [...NPM_INSTALL, project, join(project, `milena-${manifest.version}.tgz`)])

const versions = process.argv.length > 2 ? process.argv.slice(2) : await extremeVersions()
const nodes = await Promise.all(versions.map(installNode))
for (const [index, version] of versions.entries()) {
  const node = nodes[index]!
  const launch = { node, command: [join(project, 'node_modules/milena/dist/cli/milena.js')] }

  t.test(`Node ${version} keeps what it has acknowledged through kill -9 (seed ${seed})`, async (t) => {
    t.equal(await run(node, ['--version']), `v${version}`)
    const { records } = await runKill9(KILLS, seed, t.comment.bind(t), launch)
    t.ok(records > 0, `${records} records`)
  })

  t.test(`Node ${version} takes the flags, and serves TLS and HTTPS without a fallback`, async (t) => {
    const authority = new Authority()
    const own = authority.issue('CN=node')
    const properties = {
      ...pemProperties(own),
      ...pemProperties(own, 'listener.name.service.'),
      listeners: 'PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0',
      'ssl.client.auth': 'required',
      'milena.service.listeners': 'https://127.0.0.1:0',
    }
    const settings = Object.entries(properties).map(([name, value]) => `${name}=${value}`)
    const broker = new BrokerProcess(join(project, `data-${version}`), settings, launch)
    t.teardown(() => broker.kill('SIGKILL'))
    await broker.start()
    await sleep(SETTLED_AFTER_MS)
    const addressIn = (pattern: RegExp) => ({ host: '127.0.0.1', port: Number(pattern.exec(broker.output)![1]) })
    const sockets = Array.from({ length: MANY_CONNECTIONS }, () => connect(addressIn(/:(\d+) \(PLAINTEXT/)))
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))

    for (const credentials of [own, undefined]) {
      const tls = clientOptions(authority, credentials)
      const client = new WireClient(await realHost().network.connect(addressIn(/:(\d+) \(SSL/), tls), 'test')
      t.equal((await client.send('Metadata', 12, { topics: [] })) !== null, credentials !== undefined)
      client.close()
    }
    const https = connectTls({
      ...addressIn(/https:\/\/127\.0\.0\.1:(\d+)/),
      ca: own.authority,
      key: own.key,
      cert: own.chain,
    })
    https.write('GET /v3 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n')
    t.match(await text(https), /^HTTP\/1.1 200/)

    for (const socket of sockets) socket.destroy()
    await broker.kill('SIGTERM')
    t.match(broker.output, /^milena has stopped$/m)
    t.notMatch(broker.output, /version of Node|(unrecognized|illegal value for) flag|Warning:/)
  })

  t.test(`Node ${version} runs the library`, async (t) => {
    const script = `require('milena').Broker.start().then((broker) => broker.stop()).then(() => console.log('stopped'))`
    t.equal(await run(node, ['-e', script], { cwd: project }), 'stopped')
  })
}
