// milena doctor: goes the way of a client's connection, names the cause and the remedy for what fails, and adds the
// cluster's own list of problems. With --production it also reviews the set-up. With --bucket it tests a node's bucket
// instead.

import { type Command, Option } from 'commander'
import { ClientError } from '../../client/errors.ts'
import type { Address } from '../../host/network.ts'
import { formatAddress } from '../../host/network.ts'
import { type KafkaTarget, kafkaTarget } from '../connection/kafka-target.ts'
import { type Settings, serviceUrls } from '../connection/settings.ts'
import type { Context } from '../context.ts'
import { examineGroup, examineTopic, examineVisibility } from '../doctor/access.ts'
import { examineBrokers, NO_BROKERS } from '../doctor/brokers.ts'
import { doctorClient, type Examiner, examine, unexplained } from '../doctor/endpoint.ts'
import { CAUSES, type Finding } from '../doctor/finding.ts'
import { examineProblems } from '../doctor/problems.ts'
import { attempt } from '../doctor/review/verdicts.ts'
import { examineSchemas } from '../doctor/schemas.ts'
import { diagnoseService } from '../doctor/service.ts'
import { ownCertificate, subjectOf } from '../doctor/transport.ts'
import { DEFAULT_SERVICE } from '../option-table.ts'
import { duration, examples, repeated } from '../options.ts'
import type { Output } from '../output/output.ts'
import { countOf } from '../output/units.ts'
import { bucketConfig } from './bucket-config.ts'

interface Options {
  readonly topic?: string[]
  readonly group?: string[]
  readonly production?: boolean
  /** true: the properties come from the environment alone. */
  readonly bucket?: string | true
  readonly timeout?: number
}

const TIMEOUT_MS = 5000
const MAX_TIMEOUT_MS = 600_000

const timeoutOf = ({ timeout }: Options): number => Math.min(timeout || TIMEOUT_MS, MAX_TIMEOUT_MS)

export function register(command: Command, context: Context): void {
  examples(
    command,
    'milena doctor',
    'milena doctor --profile prod --topic orders --group billing',
    'milena doctor --production',
    'milena doctor --bucket /etc/milena/server.properties',
  )
    .option('--production', "Also review the cluster's replication, security, certificates, disks and backups")
    .option('--topic <topic>', 'Also check the permissions for this topic; may be repeated', repeated(String))
    .option('--group <group>', 'Also check the permissions for this group; may be repeated', repeated(String))
    .addOption(
      new Option(
        '--bucket [file]',
        "Instead, test the bucket that a node's properties file or KAFKA_* variables name",
      ).conflicts(['production', 'topic', 'group']),
    )
    .option('--timeout <duration>', 'How long to wait for each response (default: 5s)', duration)
    .action(async (options: Options) => {
      const { output } = context
      const findings: Finding[] = []
      for await (const finding of (options.bucket === undefined ? examineAll : examineStore)(options, context)) {
        findings.push(finding)
        if (!output.isJson) print(finding, output)
      }
      const problems = findings.flatMap((one) => (one.status === 'problem' && one.follows === undefined ? [one] : []))
      const unknown = findings.flatMap((one) => (one.status === 'unknown' ? [one] : []))
      const hasListed = findings.some((one) => one.status === 'warning' && one.problem !== undefined)
      const none = hasListed ? 'Nothing is critical, but the cluster has warnings.' : 'No problem was found.'
      const found = problems.length === 0 ? none : `Found ${countOf(problems.length, 'problem')}.`
      const unchecked = findings.filter((one) => one.status !== 'ok' && one.cause === 'not-checked')
      const missed = unchecked.length === 0 ? '' : ` ${countOf(unchecked.length, 'check')} could not be made.`
      const [first] = [...problems, ...unknown]
      output.result({ ok: first === undefined, findings: findings.map(jsonOf) }, found + missed)
      if (first !== undefined) context.exitCode = CAUSES[first.cause]
    })
}

/** The released JSON has the remedy in the field `cure`. */
const jsonOf = (finding: Finding) =>
  Object.fromEntries(Object.entries(finding).map(([key, value]) => [key === 'remedy' ? 'cure' : key, value]))

function print(finding: Finding, output: Output): void {
  const label = finding.status === 'ok' || finding.status === 'note' ? finding.status : finding.status.toUpperCase()
  const isConsequence = finding.status !== 'ok' && finding.follows !== undefined
  output.line(`${(isConsequence ? '  hence' : label).padEnd(9)}${finding.subject}: ${finding.message}`)
  // A consequence that is no problem can wait for the remedy for its cause.
  if (finding.status === 'ok' || (isConsequence && finding.status !== 'problem')) return
  output.line(`${'  cure:'.padEnd(9)}${finding.remedy}`)
}

/** Needs no running node, so it also serves before a first start or a restore. */
async function* examineStore(options: Options, context: Context): AsyncGenerator<Finding> {
  const [config, { examineBucket }] = await Promise.all([bucketConfig(options.bucket), import('../doctor/bucket.ts')])
  yield* examineBucket(await context.host(), config, timeoutOf(options))
}

async function* examineAll(options: Options, context: Context): AsyncGenerator<Finding> {
  const [host, settings] = await Promise.all([context.host(), context.settings()])
  // With only a remote REST API in the settings, the doctor still goes on to examine that.
  const { service: given, ...kafkaSettings } = settings
  const { bootstrap, security } = await kafkaTarget(host, kafkaSettings, context.surroundings)
  const examiner = { host, security, timeoutMs: timeoutOf(options) }
  const results = await Promise.all(
    bootstrap.map(async (address) => ({ address, ...(await examine(address, examiner)) })),
  )
  for (const { address, metadata, diagnosis } of results) {
    const subject = `bootstrap ${formatAddress(address)}`
    if (diagnosis !== null) yield { subject, status: 'problem', ...diagnosis }
    else if (metadata.brokers.length === 0) yield { subject, status: 'problem', ...NO_BROKERS }
    else {
      const cluster = `cluster ${metadata.clusterId} with ${countOf(metadata.brokers.length, 'broker')}`
      yield { subject, status: 'ok', message: `${cluster}, ${securityText(security)}` }
    }
  }
  const working = results.find(({ metadata }) => metadata !== null && metadata.brokers.length > 0)
  let reachable: number[] = []
  if (working?.metadata) {
    const brokers = await examineBrokers(working.metadata, examiner)
    yield* brokers
    // A group's coordinator is reached by its advertised address.
    const group = brokers.every(({ status }) => status === 'ok') ? options.group : []
    yield* examineAccess(working.address, { ...options, group }, principalOf(security, settings), examiner)
    const ids = working.metadata.brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
    reachable = ids.filter((_, index) => brokers[index]!.status === 'ok')
  }
  if (options.production) yield* await (await import('../doctor/review/review.ts')).review(working?.address, examiner)
  const isLocal = settings.bootstrap === undefined && settings['command-config'] === undefined
  const service = given ?? (isLocal && working !== undefined ? DEFAULT_SERVICE : undefined)
  for (const url of service ? serviceUrls(service) : []) yield await examineService(url, given !== undefined, examiner)
  // This comes last, so that a connection that fails decides the exit code.
  if (working !== undefined && reachable.length > 0) {
    yield* examineCluster(working.address, reachable, options.production === true, examiner)
  }
}

async function examineService(url: string, isRequired: boolean, { security, timeoutMs }: Examiner): Promise<Finding> {
  const subject = `REST API ${url}`
  const diagnosis = await diagnoseService(new URL(url), security.tls, timeoutMs)
  if (diagnosis === null) return { subject, status: 'ok', message: 'it responds' }
  return { subject, status: isRequired ? 'problem' : 'warning', ...diagnosis }
}

async function* examineCluster(address: Address, brokerIds: number[], isReview: boolean, examiner: Examiner) {
  const client = doctorClient(address, examiner)
  try {
    yield* await examineProblems(client, brokerIds, isReview, examiner.timeoutMs)
    // Outside a review the user may be any client, without the right to read the registry's settings.
    const ofSchemas = await attempt('schemas', () => examineSchemas(client, brokerIds[0]!))
    yield* ofSchemas.filter(({ status }) => isReview || status !== 'unknown')
  } finally {
    client.close()
  }
}

async function* examineAccess(address: Address, options: Options, principal: string, examiner: Examiner) {
  const client = doctorClient(address, examiner)
  try {
    yield* await examineVisibility(client, principal)
    for (const topic of options.topic ?? []) yield await examineTopic(client, principal, topic)
    for (const group of options.group ?? []) yield await examineGroup(client, principal, group)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    yield { subject: 'access', status: 'problem', ...unexplained(error) } satisfies Finding
  }
}

function securityText({ tls, sasl }: KafkaTarget['security']): string {
  return `${tls === undefined ? 'without' : 'with'} TLS, ${sasl ? `logged in by ${sasl.mechanism}` : 'without SASL'}`
}

/** As a broker derives it by default. The protocol has no request that asks for it. */
function principalOf({ tls, sasl }: KafkaTarget['security'], { user }: Settings): string {
  if (sasl !== undefined) return `User:${(sasl.mechanism !== 'OAUTHBEARER' && user) || 'NAME'}`
  const certificate = ownCertificate(tls)
  return `User:${certificate === undefined ? 'ANONYMOUS' : subjectOf(certificate)}`
}
