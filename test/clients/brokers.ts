// The brokers that suites run on: Milena as `npm start` starts it, Apache Kafka, or one that somebody else runs.

import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Child } from '../harness/child.ts'
import { MilenaProcess } from '../harness/milena-process.ts'
import { until } from '../harness/until.ts'
import { milenaCommand } from './built.ts'
import type { Target } from './harness.ts'
import { startKafka, toolJvm } from './java/kafka.ts'

export interface Broker extends Target {
  /** Of the broker's process; undefined when it is not ours. */
  readonly pid: number | undefined
  /** Stops it, and removes its data unless `keep`. */
  dispose(keep: boolean): Promise<void>
}

const root = join(import.meta.dirname, '..', '..')

/** Kafka lets members of KIP-848 groups be silent for 45 s; tests that kill one wait for less. */
const briskGroups = [
  'group.consumer.min.heartbeat.interval.ms=500',
  'group.consumer.heartbeat.interval.ms=500',
  'group.consumer.min.session.timeout.ms=6000',
  'group.consumer.session.timeout.ms=6000',
]

/** A disk may stand still for half a minute: nobody is taken for dead, and nothing for failed, meanwhile. */
const patient = ['broker.session', 'controller.socket', 'offsets.commit', 'share.coordinator.write'].map(
  (name) => `${name}.timeout.ms=120000`,
)

/** From the server.properties that Apache distributes: a first member does not wait 3 s for others. */
const distributed = ['group.initial.rebalance.delay.ms=0', ...briskGroups, ...patient]

export function startBroker(kind: 'milena' | 'kafka', settings: readonly string[] = []): Promise<Broker> {
  const all = [...distributed, ...settings]
  return kind === 'kafka' ? kafka(all) : milena(all)
}

/** Another release of Kafka, in KRaft mode, for a short run. */
export function startKafkaFrom(jarDir: string, settings: readonly string[]): Promise<Broker> {
  return kafka([...distributed, ...settings], [...toolJvm, '-Xmx512M'], jarDir)
}

/** MILENA_BOOTSTRAP=HOST:PORT, with MILENA_DATA=DIR where its log directory can be read. */
export function runningBroker(bootstrap: string): Broker {
  const dataDir = process.env['MILENA_DATA']
  return { pid: undefined, bootstrap, controller: undefined, dataDir, stop: async () => false, dispose: async () => {} }
}

async function milena(settings: readonly string[]): Promise<Broker> {
  const dir = mkdtempSync(join(tmpdir(), 'milena-clients-'))
  const dataDir = join(dir, 'data')
  const [controllerPort] = await freePorts(1)
  const isListening = settings.some((setting) => setting.startsWith('listeners='))
  const controller = isListening ? undefined : `127.0.0.1:${controllerPort}`
  const listeners = `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://${controller}`
  const listen = isListening ? [] : [listeners, 'controller.listener.names=CONTROLLER']
  const words = ['serve', '--data', dataDir, ...listen, ...settings]
  const child = new MilenaProcess(words, { command: milenaCommand(root), cwd: dir })
  const { port } = await child.ready()
  return owned(child, dir, dataDir, `127.0.0.1:${port}`, controller)
}

async function kafka(settings: readonly string[], jvm?: readonly string[], jarDir?: string): Promise<Broker> {
  const dir = mkdtempSync(join(tmpdir(), 'milena-kafka-'))
  const [port, controllerPort] = await freePorts(2)
  const child = await startKafka(dir, port!, controllerPort!, settings, jvm, jarDir)
  await until('the broker is up', () => !child.running || accepts(port!), { pollMs: 100 })
  if (!child.running) throw new Error(`the broker ended at once:\n${child.lines.slice(-30).join('\n')}`)
  return owned(child, dir, join(dir, 'data'), `127.0.0.1:${port}`, `127.0.0.1:${controllerPort}`)
}

function owned(child: Child, dir: string, dataDir: string, bootstrap: string, controller: string | undefined): Broker {
  const stop = async () => {
    await child.stop('SIGTERM')
    return true
  }
  const dispose = async (keep: boolean) => {
    await stop()
    if (!keep) return rmSync(dir, { recursive: true, force: true })
    const log = child.lines.slice(-30).join('\n')
    process.stdout.write(`The broker's files are kept in ${dir}; the end of its log:\n${log}\n`)
  }
  return { pid: child.pid, bootstrap, controller, dataDir, stop, dispose }
}

/** Ports that were free a moment ago, for a broker that must be told its ports before it starts. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  const ports = await Promise.all(
    servers.map(
      (server) =>
        new Promise<number>((resolve, reject) => {
          server.on('error', reject)
          server.listen(0, '127.0.0.1', () => {
            const address = server.address()
            if (address !== null && typeof address === 'object') resolve(address.port)
          })
        }),
    ),
  )
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}

/**
 * The first of up to ten consecutive free ports, for servers that are restarted. They lie below the ephemeral range, so
 * no other socket gets one meanwhile, and an eleventh port stays bound to keep other tests off them.
 */
export async function reservePorts(count: number): Promise<number> {
  const bind = (port: number) =>
    new Promise<Server | null>((resolve) => {
      const server = createServer().unref()
      server.on('error', () => resolve(null)).listen(port, '127.0.0.1', () => resolve(server))
    })
  for (let first = 25_000; first < 32_000; first += 20) {
    if ((await bind(first + 10)) === null) continue
    const probes = await Promise.all(Array.from({ length: count }, (_, index) => bind(first + index)))
    await Promise.all(probes.map((server) => server && new Promise((resolve) => server.close(resolve))))
    if (!probes.includes(null)) return first
  }
  throw new Error('no free ports')
}

export function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1')
    socket.on('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(false))
  })
}
