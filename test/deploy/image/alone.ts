// The image without settings, as `docker run -p 9092:9092 -p 9292:9292 -v data:/var/lib/milena` starts it.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { expect, refuse, run } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { shell } from '../compose.ts'
import { type Context, expectRecords, logIn, produce } from './suite.ts'

const HOST = 'localhost:9092'
/** Without the base, Node and etcd. */
const MAX_SIZE_MB = 20
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd']

export async function alone({ report, image, createProject }: Context): Promise<void> {
  const services = {
    milena: {
      hostname: 'milena',
      ports: [9092, 9292, 9644].map((port) => `${port}:${port}`),
      volumes: [{ type: 'volume', source: 'data', target: '/var/lib/milena' }],
      environment: { MILENA_MEMORY_LIMIT: '1g' },
    },
    other: { command: ['sh', '-c', 'milena consume letters -b milena:19092 --count 1'] },
    mistaken: { command: ['serve', 'num.partitons=3'] },
    moved: { command: ['milena.http.listeners=http://0.0.0.0:8080', 'default.replication.factor=2'] },
  }
  const project = await createProject({ services })
  const inside = (command: string) => shell(project.container('milena'), command)
  const records = ['first']
  let password = ''

  await report.check(`Milena's own files take less than ${MAX_SIZE_MB} MB`, async () => {
    const sizeKb = Number.parseInt(await run('du', ['-sk', '--apparent-size', join(image.root, 'opt/milena')]), 10)
    process.stdout.write(`Milena's own files take ${sizeKb} KiB\n`)
    assert.ok(Math.ceil(sizeKb / 1024) < MAX_SIZE_MB)
  })
  if (!(await report.check('it becomes healthy without settings', () => project.up('milena')))) return
  await report.check('etcd lies beside Node, and its licences are there', async () => {
    expect(await inside('"$(node -p "path.dirname(process.execPath)")/etcd" --version'), /^etcd Version: 3/)
    expect(await inside('grep server/v3 /usr/local/share/doc/etcd/LICENSE'), /^go\.etcd\.io/)
  })
  await report.check('the packages that are copied only in part can be loaded', async () => {
    const names = ['node-forge', 'jks-js', 'find-my-way']
    names.push('@bufbuild/protobuf', '@bufbuild/protobuf/wkt', '@bufbuild/protobuf/wire')
    expect(await inside(`cd /opt/milena && node -r ${names.join(' -r ')} -p '"loaded"'`), /^loaded$/m)
  })
  await report.check('it runs as process 1, without root or capabilities, on a read-only root', async () => {
    expect(await inside('cat /proc/1/cmdline /proc/1/status'), /milena-entrypoint/, /^Uid:\t1000\t/m, /^CapEff:\t0+$/m)
    expect((await project.container('milena').exec(['touch', '/var/lib/kafka/x'])).stderr, /Read-only file system/)
  })
  await report.check('clients on the host and in another container reach it', async () => {
    await produce(HOST, 'first')
    await expectRecords(HOST, records)
    const other = await project.start('other')
    assert.equal(await other.ended, 0, other.output)
    expect(other.output, /^first$/m)
  })
  await report.check("the health checks for Kafka's images ask the broker, and other uses are refused", async () => {
    const exec = (command: string) => project.container('milena').exec(['sh', '-c', command])
    expect(await inside(`kafka-topics --bootstrap-server ${HOST} --list`), /^letters\b/m)
    await inside(`/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server=${HOST}`)
    await inside(`/opt/bitnami/kafka/bin/kafka-cluster.sh cluster-id -b ${HOST}`)
    await inside('nc -zv -w 2 localhost 9092')
    assert.equal((await exec('nc -z localhost 9091')).code, 1)
    expect((await exec('kafka-broker-api-versions.sh --bootstrap-server localhost:9091')).stderr, /localhost:9091/)
    for (const command of [`kafka-cluster.sh unregister --bootstrap-server ${HOST} --id 1`, 'nc localhost 9092']) {
      const { code, stderr } = await exec(command)
      expect(stderr, /Use milena-health/)
      assert.equal(code, 2)
    }
  })
  await report.check('it has the packages for every codec', async () => {
    for (const codec of CODECS) {
      // librdkafka sends a batch uncompressed unless compression makes it smaller.
      records.push(codec.repeat(200))
      await produce(HOST, records.at(-1)!, [`compression.codec=${codec}`])
    }
    assert.deepEqual((await inside('milena consume letters --until end')).split('\n'), records)
  })
  await report.check('the console is published and needs the generated password; the metrics are not', async () => {
    expect(await (await fetch('http://127.0.0.1:9292/')).text(), /<title>Milena/)
    password = await retried(() => inside('cat data/milena-admin-password'))
    await retried(async () => assert.equal(await logIn(9292, password), 201))
    assert.equal(await logIn(9292, 'another password'), 401)
    assert.ok(!project.container('milena').output.includes(password))
    await assert.rejects(fetch('http://127.0.0.1:9644/metrics'))
  })
  await report.check('the heap and the budgets follow the memory limit', async () => {
    expect(await inside('cat /proc/[0-9]*/cmdline || true'), /--max-old-space-size=384\0/)
    expect(await inside('milena configs describe --broker 1'), /^queued\.max\.request\.bytes\s+134217728\b/m)
  })
  await report.check('process 1 reaps an orphan', async () => {
    const orphan = await inside('sleep 600 >/dev/null 2>&1 & echo $!')
    expect(await inside(`cat /proc/${orphan}/status`), /^PPid:\t1$/m)
    await inside(`kill ${orphan}`)
    await retried(() => inside(`[ ! -e /proc/${orphan} ]`))
  })
  await report.check('SIGTERM stops it cleanly, and a new container has the records and the password', async () => {
    const first = project.container('milena')
    assert.equal(await first.stop(), 0, first.output)
    expect(first.output, /^milena has stopped$/m)
    refuse(first.output, /lost with this container/)
    await project.up('milena')
    await expectRecords(HOST, records)
    await retried(async () => assert.equal(await logIn(9292, password), 201))
  })
  await report.check('SIGKILL loses no record', async () => {
    await produce(HOST, 'last')
    await project.container('milena').kill()
    await project.up('milena')
    await expectRecords(HOST, [...records, 'last'])
  })
  await report.check("a mistake ends the container with the broker's message and exit code", async () => {
    const mistaken = await project.start('mistaken')
    assert.equal(await mistaken.ended, 2)
    expect(mistaken.output, /did you mean num\.partitions/)
  })
  await report.check('the health check finds another port, and says why the broker is not ready', async () => {
    const moved = await project.start('moved')
    await retried(async () => {
      const { code, stdout } = await moved.exec(image.healthCheck)
      expect(stdout, /default\.replication\.factor=2 is above the number of brokers/)
      assert.equal(code, 1)
    })
    expect(moved.output, /is lost with this container; to keep it, mount a volume at \/var\/lib\/milena$/m)
  })
}

/** As with `docker run --network host`, or a pod with hostNetwork. */
export async function hostNetwork({ report, image, createProject }: Context): Promise<void> {
  const on = (port: number) => ({ network_mode: 'host', command: [`listeners=PLAINTEXT://127.0.0.1:${port}`] })
  const project = await createProject({ services: { first: on(9101), second: on(9102) } })
  await report.check(
    "two containers start on the host's network, and each health check asks its own node",
    async () => {
      await project.up('first', 'second')
      assert.equal((await fetch('http://127.0.0.1:9644/readyz')).status, 200)
      const containers = ['first', 'second'].map((name) => project.container(name))
      const [without, withPort] = /a port for metrics is taken/.test(containers[0].output)
        ? containers
        : containers.toReversed()
      await shell(
        without,
        'cd /proc; for p in [0-9]*; do ! grep -qs "cli/milena[.]js" $p/cmdline || kill -STOP $p; done',
      )
      assert.equal((await without.exec(image.healthCheck)).code, 1)
      await withPort.checkHealth()
    },
  )
}
