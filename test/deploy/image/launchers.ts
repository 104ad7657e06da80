// The steps by which Testcontainers' Kafka modules start Apache's or Confluent's image: a shell waits for a script,
// which is copied in once the ports are known. modules/run.ts runs the modules themselves, which takes longer.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pkcs12Of } from '../../broker/security/tls/stores.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { Authority } from '../../harness/certificates.ts'
import { retried, until } from '../../harness/until.ts'
import { shell } from '../compose.ts'
import { Container } from '../container.ts'
import { type Context, expectRecords, expectScramLogin, produce } from './suite.ts'

const SCRIPT = '/tmp/start.sh'
const CONFLUENT = '/etc/confluent/docker'
const CLUSTER_ID = 'q1Sh-9_ISia_zwGINzRvyQ'
const KEY_STORE = '/etc/kafka/secrets/broker.pfx'
const RUNNING = /Transitioning from RECOVERY to RUNNING/

type Variables = Readonly<Record<string, string>>

/** `more` has the port and the protocol of further listeners. */
function variablesOf(mode: 'kraft' | 'zookeeper', more: Record<string, readonly [number, string]> = {}): Variables {
  const controller = mode === 'kraft' ? { CONTROLLER: [9094, 'PLAINTEXT'] } : {}
  const all = Object.entries({ PLAINTEXT: [9093, 'PLAINTEXT'], BROKER: [9092, 'PLAINTEXT'], ...controller, ...more })
  const kraft = {
    KAFKA_NODE_ID: '1',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9094',
  }
  return {
    KAFKA_LISTENERS: all.map(([name, [port]]) => `${name}://0.0.0.0:${port}`).join(','),
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: all.map(([name, [, protocol]]) => `${name}:${protocol}`).join(','),
    KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
    KAFKA_BROKER_ID: '1',
    KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: '9223372036854775807',
    ...(mode === 'kraft' ? kraft : { KAFKA_ZOOKEEPER_CONNECT: 'localhost:2181' }),
  }
}

const SECURE = { SECURE: [9096, 'SASL_SSL'] } as const
const LOGINS = {
  KAFKA_SSL_KEYSTORE_LOCATION: KEY_STORE,
  KAFKA_SSL_KEYSTORE_TYPE: 'PKCS12',
  KAFKA_SSL_KEYSTORE_PASSWORD: 'store-secret',
  KAFKA_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
  'KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG':
    'org.apache.kafka.common.security.scram.ScramLoginModule required;',
}

const format = (words: string) =>
  `echo 'kafka-storage format --ignore-formatted -c /etc/kafka/kafka.properties ${words}' >>${CONFLUENT}/configure`
const IN_TWO_STEPS = [`. ${CONFLUENT}/bash-config`, `${CONFLUENT}/configure`, `${CONFLUENT}/launch`]
const EDITS = [`sed -i /ZOOKEEPER/d ${CONFLUENT}/configure`, `echo >${CONFLUENT}/ensure`]
const ZOOKEEPER = ['echo clientPort=2181 >zookeeper.properties', 'zookeeper-server-start zookeeper.properties &']

/** The variables, the script, and what must then be in the log. */
const CASES: Record<string, readonly [Variables, readonly string[], ...RegExp[]]> = {
  "Apache's run, as for Java": [
    { ...variablesOf('kraft'), CLUSTER_ID },
    ['/etc/kafka/docker/run'],
    RUNNING,
    new RegExp(`cluster ${CLUSTER_ID},`),
  ],
  "Confluent's run with ZooKeeper, as for Java and Node": [
    variablesOf('zookeeper'),
    [...EDITS, ...ZOOKEEPER, `${CONFLUENT}/run`],
    /\[KafkaServer id=1\] started/,
    /Milena needs no ZooKeeper/,
  ],
  "Confluent's configure and launch, as for Go and Python": [
    variablesOf('kraft'),
    [...EDITS, format('-t "$(kafka-storage random-uuid)"'), ...IN_TWO_STEPS],
    RUNNING,
    /Kafka Server started/,
    /the id [\w-]{22} is not used/,
  ],
}

export async function launchers({ report, image, directory, network }: Context): Promise<void> {
  const machine = await network.addMachine()
  const { address } = machine
  const authority = new Authority()
  const [hostsFile, authorityFile] = [join(directory, 'launcher-hosts'), join(directory, 'launcher-authority.pem')]
  writeFileSync(hostsFile, `127.0.0.1 localhost\n${address} box\n`)
  writeFileSync(authorityFile, authority.certificate)
  const options = { machine, hostname: 'box', hostsFile }

  async function launch(env: Variables, lines: readonly string[], use: (container: Container) => Promise<void>) {
    const args = ['sh', '-c', `until [ -f ${SCRIPT} ]; do sleep 0.1; done; ${SCRIPT}`]
    const container = await Container.start(image, { ...options, env, args, isWritable: true })
    try {
      // Process 1 enters the container's root a moment after the start.
      await retried(() => shell(container, '[ -d /opt/milena ]'))
      container.copyIn(KEY_STORE, pkcs12Of(authority.issue('CN=box', { hosts: [address] }), 'store-secret'), 0o644)
      const secure = env.KAFKA_SSL_KEYSTORE_LOCATION ? `,SECURE://${address}:9096` : ''
      const advertise = `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://${address}:9093,BROKER://box:9092${secure}`
      container.copyIn(SCRIPT, ['#!/bin/bash', advertise, ...lines].join('\n'), 0o755)
      await until('the broker is ready or has ended', () => RUNNING.test(container.output) || !container.isRunning)
      await use(container)
    } finally {
      await container.kill()
    }
  }

  for (const [name, [env, lines, ...awaited]] of Object.entries(CASES)) {
    await report.check(`a script starts the broker with ${name}`, () =>
      launch(env, lines, async (container) => {
        expect(container.output, / ready in \d+ ms\n[\s\S]*^milena is ready/m, ...awaited)
        refuse(container.output, /not found|denied|No such file/)
        await shell(container, image.healthCheck.join(' '))
        await produce(`${address}:9093`, name)
        await expectRecords(`${address}:9093`, [name])
      }),
    )
  }

  await report.check('a script may be written into /opt/kafka, as for Rust', () =>
    launch(
      variablesOf('kraft'),
      ['cp /bin/id /opt/kafka/start && /opt/kafka/start && /etc/kafka/docker/run'],
      async (container) => {
        expect(container.output, /^uid=1000/m, /Kafka Server started/)
      },
    ),
  )

  const addScram = format('--add-scram "SCRAM-SHA-512=[name=ada,password=first-secret]"')
  await report.check('kafka-storage format adds a SCRAM user, and a hyphen may be in the name of a variable', () =>
    launch({ ...variablesOf('kraft', SECURE), ...LOGINS }, [addScram, `${CONFLUENT}/run`], async (container) => {
      expect(container.output, RUNNING, /listener\.name\.secure\.scram-sha-512\.sasl\.jaas\.config/)
      await expectScramLogin(`${address}:9096`, authorityFile)
      refuse(container.output + (await shell(container, 'cat /proc/[0-9]*/cmdline || true')), /(first|store)-secret/)
    }),
  )
  await report.check('kafka-configs adds a SCRAM user, and other forms of the programs are refused', () =>
    launch({ ...variablesOf('zookeeper', SECURE), ...LOGINS }, [`${CONFLUENT}/run`], async (container) => {
      const alter = 'kafka-configs --alter --zookeeper localhost:2181 --entity-type users --entity-name ada'
      await shell(container, `${alter} --add-config 'SCRAM-SHA-512=[password=first-secret]'`)
      await expectScramLogin(`${address}:9096`, authorityFile)
      for (const command of [
        `${alter} --add-config producer_byte_rate=1`,
        `${alter} --add-config 'SCRAM-SHA-256=[password=a,iterations=8192]'`,
        'kafka-storage format -c /tmp/other.properties',
        'kafka-storage format --add-scram',
        'kafka-storage format --standalone --no-initial-controllers',
        'kafka-storage info',
      ]) {
        const { code, stderr } = await container.exec(['sh', '-c', command])
        expect(stderr, /only the forms of this program that Testcontainers uses/)
        assert.equal(code, 2)
      }
    }),
  )
  await report.check('a step of the preparation that fails stops the start', async () => {
    for (const start of [[`${CONFLUENT}/run`], IN_TWO_STEPS]) {
      await launch(variablesOf('kraft'), [format('--unknown'), ...start], async (container) => {
        refuse(container.output, RUNNING)
        assert.equal(await container.ended, 2)
      })
    }
  })
  await report.check("the other images' properties files stop the start, because they would be ignored", async () => {
    for (const target of ['/etc/kafka/kafka.properties', '/etc/kafka/docker/server.properties']) {
      const mounts = [{ source: hostsFile, target }]
      const container = await Container.start(image, { ...options, mounts, args: [`${CONFLUENT}/run`] })
      assert.equal(await container.ended, 2)
      expect(container.output, /\.properties would have no effect/)
    }
  })
  await report.check('run may be the command of a read-only container, and SIGTERM then stops it cleanly', async () => {
    const container = await Container.start(image, { ...options, args: ['/etc/kafka/docker/run'] })
    await until('the broker is ready or has ended', () => RUNNING.test(container.output) || !container.isRunning)
    assert.equal(await container.stop(), 0, container.output)
    expect(container.output, RUNNING)
  })
}
