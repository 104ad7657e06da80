// Debian's Burrow, a lag monitor that decodes __consumer_offsets itself. It keeps its own locks in a ZooKeeper.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { accepts, freePorts } from '../brokers.ts'
import { run, sleep } from '../harness.ts'

const MAX_POLLS = 240
const PROBE_LIMIT_MS = 5000

/** ZooKeeper accepts connections before it serves them, and Burrow gives up if its first session fails. */
async function isServing(port: number): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port, signal: AbortSignal.timeout(PROBE_LIMIT_MS) })
  socket.write('srvr')
  return (await text(socket)).includes('Mode: standalone')
}

/** `java` are the options of a JVM that has ZooKeeper on its class path. */
export async function checkBurrow(bootstrap: string, dir: string, java: readonly string[]): Promise<void> {
  const name = `burrow-${Date.now().toString(36)}`
  const kcat = (args: string[], input = '') => run('kcat', ['-b', bootstrap, ...args], { input })
  await kcat(['-P', '-t', name], 'a\nb\nc\n')
  await kcat(['-G', name, '-X', 'auto.offset.reset=earliest', '-e', name])
  await kcat(['-P', '-t', name], 'd\ne\n')
  const [zooKeeperPort, httpPort] = await freePorts(2)
  const zooKeeperConfig = [`dataDir=${dir}`, `clientPort=${zooKeeperPort}`, 'clientPortAddress=127.0.0.1']
  writeFileSync(join(dir, 'zoo.cfg'), [...zooKeeperConfig, 'admin.enableServer=false'].join('\n'))
  const kafka = `class-name="kafka"\nservers=["${bootstrap}"]`
  const sections = [
    `[zookeeper]\nservers=["127.0.0.1:${zooKeeperPort}"]`,
    `[cluster.local]\n${kafka}`,
    `[consumer.local]\n${kafka}\ncluster="local"`,
    `[httpserver.default]\naddress="127.0.0.1:${httpPort}"`,
  ]
  writeFileSync(join(dir, 'burrow.toml'), sections.join('\n'))
  const children = [
    new Child('java', [...java, 'org.apache.zookeeper.server.ZooKeeperServerMain', join(dir, 'zoo.cfg')]),
  ]
  try {
    await eventually('ZooKeeper serves', () => isServing(zooKeeperPort!))
    const burrow = new Child('Burrow', ['-config-dir', dir], { cwd: dir })
    children.push(burrow)
    let lag: unknown
    for (let poll = 0; poll < MAX_POLLS && lag !== 2 && burrow.running; poll++) {
      await sleep(250)
      if (!(await accepts(httpPort!))) continue
      const response = await fetch(`http://127.0.0.1:${httpPort}/v3/kafka/local/consumer/${name}`)
      lag = (await response.json()).topics?.[name]?.[0]['current-lag']
    }
    const log = burrow.lines.filter((line) => !line.includes('unknown consumer'))
    assert.equal(lag, 2, `the lag is ${lag}:\n${log.slice(-15).join('\n')}`)
  } finally {
    for (const child of children) child.kill('SIGKILL')
    await Promise.all(children.map((child) => child.exited()))
  }
}
