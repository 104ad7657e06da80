// Several log directories: where partitions go, and one that fails alone.

import t from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { readTextFile, replaceFile } from '../../storage/checkpoint.ts'
import { readMetaProperties } from '../../storage/directory/meta-properties.ts'
import { get, HTTP_PORT } from '../broker/metrics/endpoints/scraper.ts'
import { type Client, SimulatedBroker } from '../harness/broker.ts'
import { batch, move, offsets, placesOf, TWO } from '../harness/log-dirs.ts'

t.test('new partitions go where the fewest are, and the controller learns where', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 4)
  const places = await placesOf(client, 't')
  t.same(places.toSorted(), ['/a', '/a', '/b', '/b'])
  await world.simulation.run(1000)
  await world.stop()
  await world.restart()
  const again = await world.connect()
  t.same(await placesOf(again, 't'), places, 'also of partitions without a file')
})

t.test('a cordoned directory takes no new partitions and keeps those that it has (KIP-1066)', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 2)
  const lying = (await placesOf(client, 't')).indexOf('/b')
  const cordon = async (on: Client, value: string) => {
    const configs = [{ name: 'cordoned.log.dirs', configOperation: 0, value }]
    const resources = [{ resourceType: 4, resourceName: '1', configs }]
    const { responses } = await on.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
    return responses[0]?.errorCode
  }
  t.equal(await cordon(client, '/c'), ErrorCode.INVALID_REQUEST)
  t.equal(await cordon(client, '/b'), ErrorCode.NONE)
  const { results } = await client.request('DescribeLogDirs', 5, { topics: null })
  t.same(Object.fromEntries(results.map(({ logDir, isCordoned }) => [logDir, isCordoned])), { '/a': false, '/b': true })
  await client.createTopic('new', 3)
  t.same(await placesOf(client, 'new'), ['/a', '/a', '/a'])
  t.equal((await client.produce('t', batch('v'), { index: lying })).errorCode, ErrorCode.NONE)
  t.equal(await move(client, 't', 1 - lying, '/b'), ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  t.equal(await cordon(client, '*'), ErrorCode.NONE)
  await t.rejects(client.createTopic('none'), new RegExp(`: ${ErrorCode.INVALID_REPLICATION_FACTOR} `))
  world.node.crash()
  await world.restart()
  const again = await world.connect()
  await t.rejects(again.createTopic('none'), new RegExp(`: ${ErrorCode.INVALID_REPLICATION_FACTOR} `))
  t.equal((await offsets(again, 't')).length, lying === 0 ? 1 : 0)
  t.equal(await cordon(again, ''), ErrorCode.NONE)
  await again.createTopic('last')
  await world.stop()
})

t.test('a directory that fails goes alone: its partitions answer KAFKA_STORAGE_ERROR, the rest serves', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 2)
  const places = await placesOf(client, 't')
  const lost = places.indexOf('/b')
  const kept = places.indexOf('/a')
  for (const index of [0, 1]) await client.produce('t', batch('v'), { index })
  await world.simulation.run(1000)
  world.node.disk.fault = (_operation, path) => (path.startsWith('/b') ? 'failed' : null)
  await world.simulation.run(20_000)
  t.equal((await client.produce('t', batch('v'), { index: kept })).errorCode, ErrorCode.NONE)
  t.equal((await client.produce('t', batch('v'), { index: lost })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.equal((await client.fetch('t', 0, { index: lost })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  const { results } = await client.request('DescribeLogDirs', 4, { topics: null })
  t.match(
    results.find(({ logDir }) => logDir === '/b'),
    { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, topics: { length: 0 } },
  )
  const { topics } = await client.request('Metadata', 12, { topics: null })
  const leaders = topics[0]?.partitions.map(({ partitionIndex, leaderId }) => [partitionIndex, leaderId])
  t.same(
    leaders?.toSorted(),
    [0, 1].map((index) => [index, index === lost ? -1 : 1]),
  )
  t.same(topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === lost)?.offlineReplicas, [1])
  await client.createTopic('new', 2)
  t.same(await placesOf(client, 'new'), ['/a', '/a'])
})

t.test('a directory that takes no writes any more fails, though nothing of it is in doubt', async (t) => {
  for (const reason of ['failed', 'denied'] as const) {
    const world = await SimulatedBroker.start(t, TWO)
    const client = await world.connect()
    await client.createTopic('t', 2)
    const lost = (await placesOf(client, 't')).indexOf('/b')
    await client.produce('t', batch('v'), { index: lost })
    await world.simulation.run(60_000)
    world.node.disk.fault = (operation, path) => (operation === 'write' && path.startsWith('/b') ? reason : null)
    t.equal((await client.produce('t', batch('v'), { index: lost })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
    await world.simulation.run(5000)
    const { results } = await client.request('DescribeLogDirs', 4, { topics: null })
    t.match(
      results.find(({ logDir }) => logDir === '/b'),
      { errorCode: ErrorCode.KAFKA_STORAGE_ERROR },
    )
  }
})

t.test('what lies on a disk that takes no writes any more is read', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic('t')
  await client.produce('t', batch('v'))
  await world.stop()
  await world.restart()
  const again = await world.connect()
  let opens = 0
  const isOpened = (operation: string, path: string) =>
    operation === 'open' && path.endsWith('/t-0/00000000000000000000.log')
  world.node.disk.fault = (operation, path) => (isOpened(operation, path) && ++opens === 1 ? 'denied' : null)
  t.equal((await again.fetch('t', 0)).read.length, 1)
  t.equal(opens, 2, 'not to be written to')
  await world.stop()
})

t.test('a directory that cannot be opened is offline, and what lies there does not begin anew elsewhere', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 2)
  const lost = (await placesOf(client, 't')).indexOf('/b')
  for (const index of [0, 1]) await client.produce('t', batch('v'), { index })
  await world.simulation.run(1000)
  await world.stop()
  world.node.disk.fault = (_operation, path) => (path.startsWith('/b') ? 'failed' : null)
  await world.restart()
  const without = await world.connect()
  t.equal((await without.produce('t', batch('v'), { index: lost })).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.equal((await without.produce('t', batch('v'), { index: 1 - lost })).errorCode, ErrorCode.NONE)
  t.equal(await move(without, 't', lost, '/a'), ErrorCode.KAFKA_STORAGE_ERROR)
  t.equal(await move(without, 't', 1 - lost, '/b'), ErrorCode.KAFKA_STORAGE_ERROR)
  await world.stop()
  world.node.disk.fault = null
  await world.restart()
  const again = await world.connect()
  t.equal((await again.fetch('t', 0, { index: lost })).read.length, 1)
  t.equal((await again.produce('t', batch('v'), { index: lost })).errorCode, ErrorCode.NONE)
})

t.test('who led a partition is remembered while its directory is away: Kafka has it lead again by that', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 2)
  const away = (await placesOf(client, 't')).indexOf('/b')
  const last = async (on: Client) => {
    const page = { topics: [{ name: 't' }], responsePartitionLimit: 2, cursor: null }
    const { topics } = await on.request('DescribeTopicPartitions', 0, page)
    const { leaderId, lastKnownElr } = topics[0]!.partitions[away]!
    return { leaderId, lastKnownElr }
  }
  t.same(await last(client), { leaderId: 1, lastKnownElr: [] })
  await world.simulation.run(1000)
  world.node.disk.fault = (_operation, path) => (path.startsWith('/b') ? 'failed' : null)
  await world.simulation.run(20_000)
  await client.produce('t', batch('v'), { index: away })
  await world.simulation.run(20_000)
  t.same(await last(client), { leaderId: -1, lastKnownElr: [1] })
  world.node.disk.fault = null
  world.node.kill()
  await world.restart()
  t.same(await last(await world.connect()), { leaderId: 1, lastKnownElr: [] })
  await world.stop()
})

t.test('a log that the disk does not give at the start is served once it does, with all it holds', async (t) => {
  for (const reason of ['exhausted', 'denied'] as const) {
    const world = await SimulatedBroker.start(t)
    const client = await world.connect()
    await client.createTopic('t')
    await client.produce('t', batch('v'))
    await world.stop()
    world.node.disk.fault = (_operation, path) => (path.startsWith('/data/t-0/') ? reason : null)
    await world.restart()
    const again = await world.connect()
    t.equal((await again.fetch('t', 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
    world.node.disk.fault = null
    await world.simulation.run(10_000)
    t.equal((await again.fetch('t', 0)).read.length, 1)
    await world.stop()
  }
})

t.test('a lack of file descriptors fails the start, and takes no sound directory offline', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  await world.stop()
  world.node.disk.fault = (operation, path) => (operation === 'open' && path.startsWith('/b/') ? 'exhausted' : null)
  await t.rejects(world.restart(), { reason: 'exhausted' })
  world.node.disk.fault = null
  await world.restart()
  const client = await world.connect()
  await client.createTopic('t', 2)
  t.ok((await placesOf(client, 't')).includes('/b'))
  await world.stop()
})

t.test('an unclean election does not make a leader of a replica in a failed directory', async (t) => {
  const world = await SimulatedBroker.start(t, TWO)
  const client = await world.connect()
  await client.createTopic('t', 2)
  const lost = (await placesOf(client, 't')).indexOf('/b')
  await client.produce('t', batch('v'), { index: lost })
  await world.simulation.run(1000)
  world.node.disk.fault = (operation, path) => (operation === 'sync' && path.startsWith('/b') ? 'failed' : null)
  await client.produce('t', batch('v'), { index: lost })
  await world.simulation.run(1000)
  const topicPartitions = [{ topic: 't', partitions: [lost] }]
  const { replicaElectionResults } = await client.request('ElectLeaders', 2, {
    electionType: 1,
    topicPartitions,
    timeoutMs: 1000,
  })
  t.equal(replicaElectionResults[0]?.partitionResult[0]?.errorCode, ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE)
  const { topics } = await client.request('Metadata', 12, { topics: null })
  t.equal(topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === lost)?.leaderId, -1)
})

t.test('the metadata log', async (t) => {
  const METADATA = '__cluster_metadata-0'

  /** Why it does not start. */
  async function refusal(
    world: SimulatedBroker,
    host: SimulatedNode['host'],
    properties = world.properties,
  ): Promise<string> {
    const started = Broker.start({ host, properties }).then(
      () => 'started',
      (error: Error) => `${error.name}: ${error.message}`,
    )
    return world.simulation.complete(started)
  }

  for (const how of ['clean', 'kill'] as const) {
    t.test(`lost after a ${how === 'clean' ? 'clean stop' : 'kill'}: no start, and nothing is set aside`, async (t) => {
      const world = await SimulatedBroker.start(t, TWO)
      const client = await world.connect()
      await client.createTopic('t', 4)
      for (const index of [0, 1, 2, 3]) await client.produce('t', batch('x'), { index })
      await world.simulation.run(1000)
      if (how === 'clean') await world.stop()
      else world.node.kill()
      let host = world.node.restart()
      world.node.disk.move(`/a/${METADATA}`, '/copy')
      const names = () =>
        ['/a', '/b'].flatMap((path) =>
          host.disk
            .list(path)
            .filter(({ isDirectory }) => isDirectory)
            .map(({ name }) => `${path}/${name}`),
        )
      const before = names().toSorted()
      for (const isEmpty of [false, true]) {
        if (isEmpty) host.disk.makeDirectory(`/a/${METADATA}`)
        const found = await refusal(world, host)
        t.match(found, /^StorageFault: \/a\/__cluster_metadata-0 is gone or empty, .*\(partitions there: 4\).* restore/)
        host = world.node.restart()
      }
      t.same(names().toSorted(), [...before, `/a/${METADATA}`].toSorted())
      host.disk.removeDirectory(`/a/${METADATA}`)
      world.node.disk.move('/copy', `/a/${METADATA}`)
      await world.restart()
      const again = await world.connect()
      for (const index of [0, 1, 2, 3]) t.equal((await again.fetch('t', 0, { index })).read.length, 1)
    })
  }

  t.test('not closed in order: the stop does not count as a clean one', async (t) => {
    for (const failing of ['/leader-epoch-checkpoint.tmp', '']) {
      const world = await SimulatedBroker.start(t, TWO)
      const failed = `/a/${METADATA}${failing}`
      world.node.disk.fault = (operation, path) => (operation === 'sync' && path === failed ? 'failed' : null)
      await world.stop()
      t.match(world.logLines(), /metadata log could not be closed cleanly/)
      for (const path of ['/a', '/b']) t.notOk(world.node.host.disk.exists(`${path}/.kafka_cleanshutdown`), failed)
      world.node.disk.fault = null
      t.equal(await refusal(world, world.node.restart()), 'started')
    }
  })

  t.test('in another of the directories: no start, which would begin a second one', async (t) => {
    const world = await SimulatedBroker.start(t, TWO)
    await world.stop()
    const found = await refusal(world, world.node.restart(), { ...world.properties, 'log.dirs': '/b,/a' })
    t.match(
      found,
      /^StorageFault: \/a\/__cluster_metadata-0 is not in the metadata log directory, \/b: set metadata\.log\.dir=\/a/,
    )
    const properties = { ...world.properties, 'log.dirs': '/b,/a', 'metadata.log.dir': '/a' }
    t.equal(await refusal(world, world.node.restart(), properties), 'started')
  })

  t.test('in a directory of its own: that is of one node and cluster too, and of one process at a time', async (t) => {
    const world = await SimulatedBroker.start(t, { ...TWO, 'metadata.log.dir': '/m' })
    const own = readMetaProperties(world.node.host.disk, '/m')
    t.equal(own?.clusterId, world.broker.clusterId)
    const client = await world.connect()
    const topic = { topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }
    const { topics } = await client.request('DescribeQuorum', 2, { topics: [topic] })
    t.equal(topics[0]?.partitions[0]?.currentVoters[0]?.replicaDirectoryId, own?.directoryId)
    const second = { ...world.properties, 'log.dirs': '/c', listeners: 'PLAINTEXT://broker:9093' }
    t.match(await refusal(world, world.node.host, second), /^DiskError: \/m\/\.lock: locked/)
    await world.stop()
    t.equal(await refusal(world, world.node.restart()), 'started')
  })

  t.test('in a directory of its own, after a kill, with a log directory from before: a torn end is cut', async (t) => {
    const world = await SimulatedBroker.start(t, { 'log.dirs': '/a', 'metadata.log.dir': '/m' })
    await world.stop()
    const properties = { ...world.properties, 'log.dirs': '/b' }
    await world.simulation.complete(Broker.start({ host: world.node.restart(), properties }))
    const client = await world.connect()
    await client.createTopic('t')
    world.node.kill()
    const host = world.node.restart()
    const file = host.disk.open(`/m/${METADATA}/00000000000000000000.log`, 'write')
    file.truncate(file.size() - 10)
    file.close()
    t.equal(await refusal(world, host, { ...properties, 'log.dirs': '/a,/b' }), 'started')
  })

  t.test('in one of log.dirs that is written with a slash behind it', async (t) => {
    const world = await SimulatedBroker.start(t, { 'log.dirs': '/a/,/b,', 'metadata.log.dir': '/a' })
    const { results } = await (await world.connect()).request('DescribeLogDirs', 5, { topics: null })
    t.same(results.map(({ logDir }) => logDir).toSorted(), ['/a', '/b'], 'as tools name it')
    await world.stop()
    t.equal(await refusal(world, world.node.restart()), 'started')
  })

  t.test('lost with its whole directory, which is there again and empty: no start', async (t) => {
    const world = await SimulatedBroker.start(t, TWO)
    await world.stop()
    const host = world.node.restart()
    world.node.disk.move('/a', '/copy')
    host.disk.makeDirectory('/a')
    t.match(await refusal(world, host), /^StorageFault: \/a\/__cluster_metadata-0 is gone or empty.*mount its disk/)
    t.equal(readMetaProperties(world.node.restart().disk, '/a'), null)
  })

  t.test('on a disk that is not mounted, without automatic formatting: no start, and nothing is written', async (t) => {
    const world = await SimulatedBroker.start(t, TWO)
    await world.stop()
    const guarded = { ...world.properties, 'milena.auto.format.enable': 'false' }
    for (const path of ['/a', '/b']) {
      const host = world.node.restart()
      world.node.disk.move(path, '/unmounted')
      host.disk.makeDirectory(path)
      t.match(await refusal(world, host, guarded), new RegExp(`^StorageFault: ${path} is not formatted: mount`))
      t.strictSame(host.disk.list(path), [])
      host.disk.removeDirectory(path)
      world.node.disk.move('/unmounted', path)
    }
    t.equal(await refusal(world, world.node.restart(), guarded), 'started')
  })

  t.test('on a known disk that is not mounted: no start, until the operator accepts a new disk', async (t) => {
    const guarded = { ...TWO, 'metadata.log.dir': '/m', 'milena.known.dirs.file': '/state/known' }
    const world = await SimulatedBroker.start(t, guarded)
    await world.stop()
    const start = (more = {}) => refusal(world, world.node.restart(), { ...world.properties, ...more })
    const disk = () => world.node.restart().disk
    for (const path of ['/a', '/b', '/m']) {
      world.node.disk.move(path, '/unmounted')
      t.match(await start(), `${path} is not formatted, though this node has used it before: mount its disk`)
      disk().makeDirectory(path)
      t.match(await start(), 'delete its line in /state/known')
      t.strictSame(disk().list(path), [])
      disk().removeDirectory(path)
      world.node.disk.move('/unmounted', path)
    }
    t.equal(await start({ 'log.dirs': '/a,/b,/added' }), 'started')
    world.node.disk.move('/b', '/first')
    t.equal(await start({ 'milena.auto.format.enable': 'true' }), 'started')
    world.node.disk.move('/b', '/second')
    world.node.disk.move('/first', '/b')
    t.match(await start(), '/b is not the directory that this node has used before')
    const known = readTextFile(disk(), '/state/known')!
    replaceFile(disk(), '/state', 'known', known.replace(/.* \/b\n/, ''))
    t.equal(await start(), 'started')
    replaceFile(disk(), '/state', 'known', 'version 2\n')
    t.match(await start(), '/state/known is damaged')
  })

  t.test('not begun yet, by a start that was cut short or by the storage tool: it is begun', async (t) => {
    const world = await SimulatedBroker.start(t, TWO)
    await world.simulation.run(1000)
    world.node.kill()
    const host = world.node.restart()
    const bootstrap = '00000000000000000000-0000000000.checkpoint'
    for (const { name } of host.disk.list(`/a/${METADATA}`)) {
      if (name !== bootstrap) host.disk.remove(`/a/${METADATA}/${name}`)
    }
    t.equal(await refusal(world, host), 'started')
  })
})

t.test('totals do not fall when a directory fails', async (t) => {
  const world = await SimulatedBroker.start(t, { ...TWO, 'milena.http.listeners': `http://broker:${HTTP_PORT}` })
  const client = await world.connect()
  await client.createTopic('t', 2)
  for (const index of [0, 1]) await client.produce('t', batch('v', 3), { index })
  const total = async () => {
    const metrics = await get(world, '/metrics')
    return Number(/^kafka_server_brokertopicmetrics_messagesin_total (\d+)$/m.exec(metrics)?.[1])
  }
  t.equal(await total(), 6)
  world.node.disk.fault = (_operation, path) => (path.startsWith('/b') ? 'failed' : null)
  await world.simulation.run(20_000)
  t.equal(await total(), 6)
  world.node.disk.fault = null
  await world.stop()
})

t.test('a metadata log that has failed leaves no controller, and is told of once', async (t) => {
  const properties = { 'log.dirs': '/data', 'metadata.log.dir': '/meta' }
  const world = await SimulatedBroker.start(t, { ...properties, 'milena.http.listeners': `http://broker:${HTTP_PORT}` })
  const client = await world.connect()
  const count = async () => /activecontrollercount (\d)$/m.exec(await get(world, '/metrics'))?.[1]
  t.equal(await count(), '1')
  world.node.disk.fault = (operation, path) => (operation === 'sync' && path.startsWith('/meta') ? 'failed' : null)
  await t.rejects(client.createTopic('x'))
  const producer = { transactionalId: null, transactionTimeoutMs: 1000 }
  const { errorCode } = await (await world.connect()).request('InitProducerId', 4, producer)
  t.equal(errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  await world.simulation.run(20_000)
  t.equal(await count(), '0')
  t.equal(world.logLines().match(/heartbeat failed/g)?.length, 1)
  world.node.disk.fault = null
  await world.stop()
})

t.test('a start whose metadata log cannot be synced fails', async (t) => {
  const world = await SimulatedBroker.start(t)
  await world.stop()
  const host = world.node.restart()
  world.node.disk.fault = (operation, path) =>
    operation === 'sync' && /__cluster_metadata-0\/\d+\.log$/.test(path) ? 'failed' : null
  await t.rejects(
    world.simulation.complete(Broker.start({ host, properties: world.properties })),
    /__cluster_metadata-0 cannot be written/,
  )
})

t.test('a start names the full disk, whichever write of the metadata log meets it', async (t) => {
  for (const allowedWrites of [0, 1, 2]) {
    const world = await SimulatedBroker.start(t)
    await world.stop()
    const host = world.node.restart()
    let writes = 0
    world.node.disk.fault = (operation, path) =>
      operation === 'write' && /__cluster_metadata-0\/\d+\.log$/.test(path) && writes++ >= allowedWrites ? 'full' : null
    await t.rejects(
      world.simulation.complete(Broker.start({ host, properties: world.properties })),
      /__cluster_metadata-0 cannot be written: .*no space left/,
    )
  }
})

t.test('a broker that is stopped opens no more logs', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic('t')
  await client.produce('t', batch('v'))
  world.node.kill()
  world.node.disk.fault = (_operation, path) => (path.includes('/t-0') ? 'denied' : null)
  await world.restart()
  await world.stop()
  const before = world.logLines()
  t.match(before, /cannot be opened/)
  await world.simulation.run(20_000)
  t.equal(world.logLines(), before)
})
