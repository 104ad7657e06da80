// The guide "Recovering a partition" with processes of its own: three brokers behind TLS and SASL, and one node.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { eventually, retried } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { loopback } from '../cluster/network.ts'
import { filesWith } from '../cluster/secure.ts'
import { MilenaNode, untilInSync } from '../cluster/servers.ts'
import { expect, type Report } from '../harness.ts'
import { hang } from '../java/transactions.ts'
import type { Cli, CliSuite } from './cli.ts'

const SECRET = 'a payment that no disk may show'
const LOST = [
  { timestamp: 1_700_000_000_000, key: 'a', value: SECRET, headers: [{ key: 'h', value: null }] },
  { timestamp: 1_700_000_000_001, key: null, value: 'AP8=', value_encoding: 'base64', headers: [] },
  { timestamp: 1_700_000_000_002, key: 'a', value: null, headers: [] },
]
const LOST_LINES = LOST.map((record) => JSON.stringify(record)).join('\n')
const CREATE = 'topics create orders --partitions 1 --config retention.ms=-1'

function contentsOf(lines: string) {
  const records = lines
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  return records.map(
    ({ milena: _form, topic: _topic, partition: _partition, offset: _offset, ...contents }) => contents,
  )
}

function nodeAt(cli: Cli, id: number, port: number, properties: Record<string, string | number>): MilenaNode {
  const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
  const words = Object.entries(properties).map((pair) => pair.join('='))
  return new MilenaNode({
    milena,
    root: cli.directory,
    id,
    machine: loopback,
    port,
    httpPort: port + 1,
    properties: words,
  })
}

export const suite: CliSuite = async (cli, report) => {
  await inCluster(cli, report)
  await report.check('a single node gives back the sound records behind damage', () => alone(cli))
  await report.check('damage at the end of a compacted log is dropped on request', () => dropsDamage(cli))
  await report.check('a hanging transaction is aborted, and one in progress is not', () => abortsTransaction(cli))
}

async function inCluster(cli: Cli, report: Report): Promise<void> {
  const [controllerPort, first] = [await reservePorts(2), await reservePorts(9)]
  const quorum = { 'controller.quorum.voters': `0@127.0.0.1:${controllerPort}`, 'broker.session.timeout.ms': 9000 }
  const authority = new Authority()
  const keyFile = join(cli.directory, 'master.key')
  writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 })
  // The controller stays up while most brokers are down.
  const controller = nodeAt(cli, 0, controllerPort, {
    ...quorum,
    'process.roles': 'controller',
    listeners: `CONTROLLER://127.0.0.1:${controllerPort}`,
    'milena.scram.bootstrap.users': 'SCRAM-SHA-512=[name=ada,password=ada-secret]',
  })
  const nodes = [first, first + 3, first + 6].map((port, index) =>
    nodeAt(cli, index + 1, port, {
      listeners: `PLAINTEXT://127.0.0.1:${port},SASL_SSL://127.0.0.1:${port + 2}`,
      ...pemProperties(authority.issue('CN=broker')),
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      ...quorum,
      'process.roles': 'broker',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT',
      'milena.encryption.key.file': keyFile,
      'milena.audit.enable': 'true',
    }),
  )
  const env = {
    MILENA_BOOTSTRAP: `127.0.0.1:${first + 8}`,
    MILENA_SERVICE: undefined,
    MILENA_CA: cli.writeFile('ca.pem', authority.certificate),
    MILENA_MECHANISM: 'SCRAM-SHA-512',
    MILENA_USER: 'ada',
    MILENA_PASSWORD: 'ada-secret',
  }
  const milena = async (words: string, input = '', exitCode = 0) =>
    (await cli.run(words, { env, input, exitCode })).stdout
  const [one, two, stale] = nodes as [MilenaNode, MilenaNode, MilenaNode]
  try {
    await Promise.all([controller, ...nodes].map((server) => server.start()))
    await untilInSync(nodes)
    await milena(`${CREATE} --config milena.encryption.enable=true`)
    await milena('produce orders', 'kept')
    await untilInSync(nodes)
    await stale.kill('SIGTERM')
    await cli.run(`produce orders --json -b 127.0.0.1:${first + 2}`, { env, input: LOST_LINES })
    for (const node of [one, two]) await node.kill('SIGTERM')
    await stale.start()

    await report.check('the doctor names the election, which first says what it would lose', async () => {
      expect(await milena('doctor', '', 1), /no leader.*\n.*cure:.*milena cluster elect --unclean/)
      expect(
        await milena('cluster elect --unclean --dry-run'),
        /^__milena_catalog-0: has no leader/m,
        /^orders-0: has no leader, and waits for brokers [12], [12]$/m,
        /Broker 3 ends at offset 1, /,
        /Would lose: any records from offset 1 on that are on brokers/,
      )
    })
    await report.check(
      'the wait of one partition is ended while the catalog is down, and then all others',
      async () => {
        const { elected } = JSON.parse(await milena('cluster elect --unclean --topic orders -p 0 --json'))
        assert.deepEqual(elected, [{ topic: 'orders', partition: 0, leader: 3 }])
        expect(await milena('cluster elect --unclean'), /^__milena_catalog-0 is served by broker 3\.$/m)
      },
    )

    await Promise.all([one.start(), two.start()])
    await untilInSync(nodes)
    const entry = JSON.parse(await milena('set-aside list orders --json')).find(
      ({ committed }) => committed === LOST.length,
    )
    await report.check('a named replica is elected, if it is in sync', async () => {
      await milena('cluster elect --topic orders --leader 9', '', 1)
      for (const id of [2, 3]) {
        const elect = `cluster elect --topic orders -p 0 --leader ${id}`
        await milena(elect)
        await eventually(`broker ${id} leads`, async () => /^Every partition/.test(await milena(`${elect} --dry-run`)))
      }
    })
    await report.check('the lost records stay encrypted, and come back exactly', async () => {
      expect(
        await retried(() => milena('doctor')),
        /committed records were removed .*topic orders.*\n.*milena set-aside export/,
      )
      assert.deepEqual(
        filesWith(
          SECRET,
          nodes.map(({ directory }) => directory),
        ),
        [],
      )
      await cli.shell(`milena set-aside export ${entry.id} | milena produce orders --json`, { env })
      assert.deepEqual(contentsOf(await milena('consume orders --from 1 --until end --json')), LOST)
    })
    await report.check('they are deleted on request, and each step is audited', async () => {
      await milena(`set-aside delete ${entry.id} --dry-run`)
      await milena(`set-aside delete ${entry.id}`)
      await milena(`set-aside export ${entry.id}`, '', 5)
      await eventually(
        'the audit log has the steps',
        async () => {
          expect(await milena('audit list --resource orders'), /ElectLeaders/, /ReadSetAside/, /DeleteSetAside/)
          return true
        },
        { limitMs: 60_000 },
      )
    })
  } finally {
    await Promise.all([...nodes, controller].map((server) => server.kill()))
  }
}

async function alone(cli: Cli): Promise<void> {
  // Without the journal, nothing restores the damaged batch.
  const node = nodeAt(cli, 4, await reservePorts(2), {
    'default.replication.factor': 1,
    'min.insync.replicas': 1,
    'milena.journal.size': 0,
    'milena.flush.on.acks.all': 'false',
  })
  const milena = (words: string, input = '', exitCode = 0) =>
    cli.run(`${words} -b ${node.address}`, { input, exitCode })
  try {
    await node.start()
    await milena(CREATE)
    await milena('produce orders', 'damaged')
    await milena('produce orders --json -z zstd', LOST_LINES)
    await node.kill()
    const segment = join(node.directory, 'orders-0', '00000000000000000000.log')
    const bytes = readFileSync(segment)
    writeFileSync(segment, bytes.with(bytes.indexOf('damaged'), 0))
    await node.start()
    const { stdout: listed } = await milena('set-aside list')
    const id = /^(\S+) +orders-0 +0-3 .* damaged$/m.exec(listed)?.[1] ?? assert.fail(listed)
    const { stdout, stderr } = await milena(`set-aside export ${id}`, '', 1)
    expect(stderr, /skipped \d+ damaged bytes at offset 0/, /Exported 3 records of orders-0/)
    await milena('produce orders --json', stdout)
    assert.deepEqual(contentsOf((await milena('consume orders --until end --json')).stdout), LOST)
  } finally {
    await node.kill()
  }
}

async function dropsDamage(cli: Cli): Promise<void> {
  const node = nodeAt(cli, 5, await reservePorts(2), {
    'default.replication.factor': 1,
    'min.insync.replicas': 1,
    'milena.scrub.period.ms': 1000,
  })
  const milena = async (words: string, input = '') => (await cli.run(`${words} -b ${node.address}`, { input })).stdout
  try {
    await node.start()
    await milena(`${CREATE} --config cleanup.policy=compact`)
    for (const value of ['older', 'damaged']) await milena('produce orders --json', JSON.stringify({ key: 'a', value }))
    await node.kill('SIGTERM')
    await node.start()
    await milena('consume orders --until end')
    const segment = join(node.directory, 'orders-0', '00000000000000000000.log')
    const bytes = readFileSync(segment)
    writeFileSync(segment, bytes.with(bytes.indexOf('damaged'), 0), { flag: 'r+' })
    const command = 'topics drop-damage orders --partition 0'
    const doctor = async () => (await cli.run(`doctor -b ${node.address}`, { exitCode: 1 })).stdout
    await eventually('the doctor names the command', async () => (await doctor()).includes(command), {
      limitMs: 60_000,
    })
    expect(await milena(`${command} --dry-run`), /Would lose: offsets 1 to 1/, /deleted keys can return/)
    expect(await milena(command), /Dropped the damage of orders-0/)
    await node.kill()
    await node.start()
    expect(await milena('set-aside list'), /orders-0 +1-1 .* damaged/)
    const kcat = await cli.shell(`kcat -C -b ${node.address} -t orders -e`)
    assert.deepEqual([kcat.stdout, await milena('consume orders --until end')], ['older\n', 'older\n'])
  } finally {
    await node.kill()
  }
}

async function abortsTransaction(cli: Cli): Promise<void> {
  const node = nodeAt(cli, 6, await reservePorts(2), {
    'default.replication.factor': 1,
    'min.insync.replicas': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'transaction.partition.verification.enable': 'false',
  })
  const milena = (words: string, exitCode = 0) => cli.run(`${words} -b ${node.address}`, { exitCode })
  const command = 'topics abort-transaction orders --partition 0'
  const producer = new Kafka({ brokers: [node.address], logLevel: logLevel.NOTHING }).producer({ transactionalId: 'a' })
  try {
    await node.start()
    await milena(CREATE)
    await producer.connect()
    const transaction = await producer.transaction()
    await hang(node.address, 'orders', 'hanging')
    await transaction.send({ topic: 'orders', messages: [{ value: 'committed' }] })
    expect((await milena(`${command} --idle 7d`, 1)).stderr, /has recent records/)
    expect((await milena(`${command} --dry-run`)).stdout, /Would abort: .* at offset 0 /)
    expect((await milena(command)).stdout, /Aborted .* at offset 0 /)
    expect((await milena(`${command} --idle 0s`, 1)).stderr, /offset 1 .* does not hang/)
    await transaction.commit()
    assert.equal((await cli.shell(`kcat -C -b ${node.address} -t orders -c 1`)).stdout, 'committed\n')
    expect((await milena(command)).stdout, /no open transaction/)
  } finally {
    await producer.disconnect()
    await node.kill()
  }
}
