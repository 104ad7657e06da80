// Testcontainers' Kafka modules for Java, Node, Python and Go start the built image on Podman, and kcat then uses it.
// Linux only, as root, with buildah, what ../../podman.ts needs, iproute2, kcat, Java, Maven, Python and Go.
//
//   node --conditions=milena-source test/deploy/image/modules/run.ts

import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pkcs12Of } from '../../../broker/security/tls/stores.ts'
import { isInsidePrivateNetwork, PrivateNetwork, rerunInPrivateNetwork } from '../../../clients/cluster/network.ts'
import { Report, refuse, run } from '../../../clients/harness.ts'
import { jarsOfPom, toolJvm } from '../../../clients/java/kafka.ts'
import { python } from '../../../clients/python/suite.ts'
import { npmModules } from '../../../clients/sqs/install.ts'
import { Authority } from '../../../harness/certificates.ts'
import { Child } from '../../../harness/child.ts'
import { until } from '../../../harness/until.ts'
import { buildImage } from '../../image.ts'
import { startPodman } from '../../podman.ts'
import { expectRecords, expectScramLogin, produce } from '../suite.ts'

const DIRECTORY = 'MILENA_TEST_IMAGE_DIRECTORY'
const BUILD_LIMIT_MS = 600_000
/** The modules take the tag for a version of Confluent's, and Node's chooses KRaft from 8.0.0 on. */
const [LATEST, OLD, NEW] = ['localhost/milena:latest', 'localhost/milena:0.1.0', 'localhost/milena:8.0.0']

const here = (name: string) => join(import.meta.dirname, name)
const isInside = isInsidePrivateNetwork()
const directory = isInside ? process.env[DIRECTORY]! : mkdtempSync(join(tmpdir(), 'milena-modules-'))
const made = (name: string) => join(directory, name)
if (!isInside) process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
const [jars, interpreter, modules] = await Promise.all([
  jarsOfPom(here('pom.xml'), 'testcontainers'),
  python(here('requirements.txt')),
  npmModules(import.meta.dirname),
  buildImage(made('milena')),
])
if (!isInside) {
  await run('go', ['build', '-o', made('start')], { cwd: import.meta.dirname, timeoutMs: BUILD_LIMIT_MS })
  cpSync(here('start.mjs'), made('start.mjs'))
  symlinkSync(modules, made('node_modules'))
  process.env[DIRECTORY] = directory
  process.exit(await rerunInPrivateNetwork({ endsDaemons: true }))
}

const authority = new Authority()
const keyStore = made('broker.pfx')
writeFileSync(keyStore, pkcs12Of(authority.issue('CN=broker'), 'store-secret'))
writeFileSync(made('authority.pem'), authority.certificate)

const java = ['java', ...toolJvm, '-cp', `${jars}/*`, here('Start.java')]
const node = [process.execPath, made('start.mjs')]
const CASES: Record<string, readonly string[]> = {
  "Java's KafkaContainer": [...java, LATEST, 'apache'],
  "Java's ConfluentKafkaContainer": [...java, LATEST, 'confluent'],
  "Java's old KafkaContainer with ZooKeeper": [...java, LATEST, 'old-zookeeper'],
  "Java's old KafkaContainer with KRaft": [...java, NEW, 'old-kraft'],
  'Node with KRaft': [...node, NEW],
  'Node with KRaft and logins': [...node, NEW, keyStore],
  'Node with ZooKeeper': [...node, OLD],
  'Node with ZooKeeper and logins': [...node, OLD, keyStore],
  'Python with ZooKeeper': [interpreter, here('start.py'), LATEST, 'zookeeper'],
  'Python with KRaft': [interpreter, here('start.py'), NEW, 'kraft'],
  Go: [made('start'), LATEST],
}

await PrivateNetwork.create()
const podman = await startPodman(made('milena'))
await podman.run('tag', LATEST, OLD, NEW)
// The modules' own helper containers would have to be pulled, and a file in the home directory may name another engine.
const variables = [
  'TESTCONTAINERS_CONNECTION_MODE=docker_host',
  ...[`DOCKER_HOST=${podman.url}`, `HOME=${directory}`, `JAVA_TOOL_OPTIONS=-Duser.home=${directory}`],
  ...[
    'TESTCONTAINERS_RYUK_DISABLED=true',
    'TESTCONTAINERS_CHECKS_DISABLE=true',
    'TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1',
  ],
]

async function addressOf(program: Child): Promise<string> {
  const line = () => program.lines.find((one) => one.startsWith('bootstrap '))
  await until('the module has returned', () => line() !== undefined || !program.running)
  if (!program.running) throw new Error(`the module has failed:\n${program.lines.slice(-30).join('\n')}`)
  return line()!.replace(/^bootstrap (PLAINTEXT:\/\/)?/, '')
}

const report = new Report('testcontainers')
for (const [name, command] of Object.entries(CASES)) {
  const program = new Child('env', [...variables, ...command])
  await report.check(name, async () => {
    const address = await addressOf(program)
    refuse(await podman.run('logs', '--latest'), /not found|denied|No such file/)
    if (command.includes(keyStore)) return expectScramLogin(address, made('authority.pem'))
    await produce(address, name)
    await expectRecords(address, [name])
  })
  program.kill('SIGKILL')
  await program.exited()
  await podman.run('rm', '--all', '--force', '--volumes', '--time=0')
}
process.stdout.write(`testcontainers: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
