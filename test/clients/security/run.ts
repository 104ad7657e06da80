// Real clients log in to a secured Milena by every mechanism, and Kafka's tools manage its users, tokens and ACLs.
//
//   node --conditions=milena-source test/clients/security/run.ts [--after-kafka]
//
// With --after-kafka, Kafka runs first: the tools set it up, and a Milena joins it as a second broker. Milena then
// takes over Kafka's directory, whose users, tokens and ACLs must be in force.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { Authority } from '../../harness/certificates.ts'
import type { Child } from '../../harness/child.ts'
import { IdentityProvider } from '../../harness/identity-provider.ts'
import { freePorts } from '../brokers.ts'
import { expect, Report, refuse, sleep } from '../harness.ts'
import { type Login, logins, TOPIC } from './cases.ts'
import { java, OTHER_CLIENTS } from './clients.ts'
import { SecuredNode } from './secured-node.ts'

const { values } = parseArgs({ options: { 'after-kafka': { type: 'boolean' } } })
const report = new Report('logins')
const directory = mkdtempSync(join(tmpdir(), 'milena-logins-'))
const [SSL = 0, SASL_PLAINTEXT = 0, SASL_SSL = 0, BRIEF = 0, CONTROLLER = 0, httpPort] = await freePorts(6)
const ports = { SSL, SASL_PLAINTEXT, SASL_SSL, BRIEF, CONTROLLER }
const authority = new Authority()
const provider = await IdentityProvider.start()
const node = new SecuredNode(directory, ports, authority, provider)
const admin = node.admin()

const createToken = (ownerPrincipalName: string) =>
  admin.send('CreateDelegationToken', {
    ownerPrincipalType: 'User',
    ownerPrincipalName,
    renewers: [{ principalType: 'User', principalName: 'admin' }],
    maxLifetimeMs: -1n,
  })

/** The tools create the topic, alice's SCRAM credentials and her ACL. Each has a pattern that its output must match. */
function toolRuns(hmac: string): (readonly [pattern: RegExp, mainClass: string, ...args: string[]])[] {
  const tools = 'org.apache.kafka.tools'
  const at = ['--bootstrap-server', `127.0.0.1:${SASL_PLAINTEXT}`, '--command-config', node.adminConfig]
  const configs = [`${tools}.ConfigCommand`, ...at, '--entity-type', 'users', '--entity-name', 'alice'] as const
  const acls = [`${tools}.AclCommand`, ...at, '--topic', TOPIC] as const
  const tokens = [`${tools}.DelegationTokenCommand`, ...at] as const
  return [
    [/Created topic/, `${tools}.TopicCommand`, ...at, '--create', '--topic', TOPIC],
    [/Completed/, ...configs, '--alter', '--add-config', 'SCRAM-SHA-256=[iterations=8192,password=alice-secret]'],
    [/Completed/, ...configs, '--alter', '--add-config', 'SCRAM-SHA-512=[password=alice-secret]'],
    [/Adding ACLs/, ...acls, '--add', '--allow-principal', 'User:alice', '--producer'],
    [
      /Created delegation token/,
      ...tokens,
      '--create',
      '--max-life-time-period',
      '-1',
      '--owner-principal',
      'User:dan',
    ],
    [/Completed renew/, ...tokens, '--renew', '--renew-time-period', '-1', '--hmac', hmac],
    [/Completed expire/, ...tokens, '--expire', '--expiry-time-period', '-1', '--hmac', hmac],
    [/number of tokens : 1\b.*User:alice/s, ...tokens, '--describe', '--owner-principal', 'User:alice'],
    [/(?=.*SCRAM-SHA-256=iterations=8192).*SCRAM-SHA-512=iterations=4096/, ...configs, '--describe'],
    [/User:alice, host=\*, operation=WRITE, permissionType=ALLOW/, ...acls, '--list'],
  ]
}

/** The records of the topic that no earlier call has returned. */
const newRecords = (() => {
  let offset = 0n
  return async (): Promise<string[]> => {
    const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20 }] }]
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      isolationLevel: 0,
      sessionId: 0,
      topics,
      forgottenTopicsData: [],
      rackId: '',
    }
    const partition = (await admin.send('Fetch', request, { maxVersion: 12 })).responses[0]!.partitions[0]!
    assert.equal(partition.errorCode, 0)
    offset = partition.highWatermark
    return readRecords(partition.records ?? new Uint8Array()).map(({ value }) => Buffer.from(value!).toString())
  }
})()

async function checkOutcomes(client: string, attempted: readonly Login[], output: string): Promise<void> {
  for (const { name, isValid } of attempted) {
    const reason = name.includes('wrong-password') ? 'authentic' : name.includes('by-acl') ? 'authoriz' : ''
    const pattern = new RegExp(isValid ? `^accepted ${name}$` : `^refused ${name} .*${reason}`, 'im')
    const line = output.split('\n').find((one) => one.split(' ')[1] === name) ?? output
    await report.check(`${client}: ${name} is ${isValid ? 'accepted' : 'refused'}`, () => expect(line, pattern))
  }
  await report.check(`${client}: only the valid logins have written`, async () => {
    const valid = attempted.filter(({ isValid }) => isValid).map(({ name }) => name)
    assert.deepEqual(new Set(await newRecords()), new Set(valid))
  })
}

/** Runs the tools and the Java client, and resolves to the logins. */
async function setUp(broker: string): Promise<Login[]> {
  const [token, spare] = [await createToken('alice'), await createToken('carol')]
  const all = logins(ports, { directory, authority, signingKey: provider.keys[0]!, token })
  const runs = toolRuns(Buffer.from(spare.hmac).toString('base64'))
  const output = await java(
    runs.map(([, ...words]) => words as string[]),
    all,
  )
  const parts = output.split(/(?<=^tool ended with \d+)$/m)
  for (const [index, [pattern, mainClass, ...args]] of runs.entries()) {
    const action = args.find((word) => /^--(create|alter|add|renew|expire|describe|list)$/.test(word))
    await report.check(`${broker}: ${mainClass.split('.').at(-1)} ${action}`, () =>
      expect(parts[index]!, pattern, /ended with 0$/),
    )
  }
  await checkOutcomes(`Java on ${broker}`, all, parts.at(-1)!)
  return all
}

async function stop(broker: Child): Promise<void> {
  broker.kill('SIGTERM')
  await broker.exited()
}

/** A Milena broker logs in to Kafka's controller, and it and Kafka's broker replicate from each other. */
async function joinKafka(mechanism: string, nodeId: number): Promise<void> {
  const [port] = await freePorts(1)
  const listeners = `SASL_PLAINTEXT://127.0.0.1:${port}`
  const milena = await node.startMilena(
    ...['process.roles=broker', `node.id=${nodeId}`, `log.dirs=${join(directory, `joined-${nodeId}`)}`],
    ...[
      `listeners=${listeners}`,
      `advertised.listeners=${listeners}`,
      `sasl.mechanism.controller.protocol=${mechanism}`,
    ],
  )
  const client = node.admin(port)
  try {
    const name = `joined-${nodeId}`
    const assignments = [
      [1, nodeId],
      [nodeId, 1],
    ].map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    assert.equal(
      (await client.send('CreateTopics', { topics, timeoutMs: 25_000, validateOnly: false })).topics[0]?.errorCode,
      0,
    )
    for (const [index, leader] of [admin, client].entries()) {
      const records = buildBatch({ timestamp: Date.now(), records: [{ key: null, value: Buffer.of(1), headers: [] }] })
      const request = { acks: -1, timeoutMs: 25_000, topicData: [{ name, partitionData: [{ index, records }] }] }
      const produce = async () =>
        (await leader.send('Produce', request, { maxVersion: 12 })).responses[0]!.partitionResponses[0]!.errorCode
      let errorCode = await produce()
      for (let attempt = 0; attempt < 20 && errorCode !== 0; attempt++) errorCode = await sleep(500).then(produce)
      assert.equal(errorCode, 0)
    }
    const request = { renewers: [], maxLifetimeMs: -1n }
    assert.equal((await client.send('CreateDelegationToken', request)).principalName, 'admin')
  } finally {
    client.close()
    await stop(milena)
  }
}

async function reauthentications(): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  return Number(/_successful_reauthentication_total\{listener="BRIEF"\} (\d+)/.exec(metrics)?.[1])
}

async function onKafka(): Promise<Login[]> {
  const kafka = await node.startKafka()
  try {
    const all = await setUp('Kafka')
    await report.check("joins Kafka's controller by PLAIN", () => joinKafka('PLAIN', 2))
    await report.check("joins Kafka's controller by SCRAM", () => joinKafka('SCRAM-SHA-512', 3))
    return all
  } finally {
    await stop(kafka)
  }
}

await report.check('set up, run and stopped', async () => {
  await node.format()
  const ofKafka = values['after-kafka'] ? await onKafka() : null
  const milena = await node.startMilena(`milena.http.listeners=http://127.0.0.1:${httpPort}`)
  try {
    const all = ofKafka ?? (await setUp('Milena'))
    if (ofKafka !== null) await checkOutcomes('Java on Milena', all, await java([], all))
    await report.check('Java re-authenticates', async () => assert.ok((await reauthentications()) > 0))
    for (const { name, supports, attempt } of OTHER_CLIENTS) {
      const [supported, before] = [all.filter(supports), await reauthentications()]
      await checkOutcomes(name, supported, await attempt(supported, directory))
      if (supported.every(({ count }) => count === 1)) continue
      await report.check(`${name} re-authenticates`, async () => assert.ok((await reauthentications()) > before))
    }
    await report.check('the log has the refusals, and no secret', () => {
      const log = milena.lines.join('\n')
      expect(log, /aud claim is wrong/, /wrong password/)
      refuse(log, /-secret|eyJ/, /ERROR|without effect/)
    })
  } finally {
    await stop(milena)
  }
})
admin.close()
provider.close()
if (report.failed === 0) rmSync(directory, { recursive: true })
else process.stdout.write(`The files are kept in ${directory}\n`)
process.stdout.write(`logins: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
