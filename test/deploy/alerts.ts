// Tests the alert rules with Prometheus's promtool, which also parses the dashboard's queries. Each alert has a case
// in which it fires and one in which it must not. The cases are written here, and not in promtool's own format, because
// that repeats every annotation.
//
//   node test/deploy/alerts.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Report, run } from '../clients/harness.ts'
import { alerts, MONITORING, panels } from './monitoring-files.ts'

/** By series, its values in promtool's notation, one a minute: `1x9` is ten times 1, and `0+5x9` rises by 5. */
type Series = Readonly<Record<string, string>>

interface Case {
  readonly atMinute: number
  readonly fires: Series
  readonly isQuiet: Series
  /** Of the alert that fires. By default those of the first series. */
  readonly labels?: string
  readonly value?: number
}

const NODE = 'job="milena",instance="a"'
const OTHER_NODE = 'job="milena",instance="b"'
const CLUSTER = 'job="milena"'
const DAY = 86_400

/** A gauge that has the bad value for long enough, and one that has it only for the last minute but one. */
function lasting(metric: string, minutes: number, { good = 0, bad = 1, labels = '' } = {}): Case {
  const series = `${metric}{${NODE}${labels}}`
  const blip = `${good}x${minutes} ${bad} ${good}`
  return {
    atMinute: minutes + 2,
    fires: { [series]: `${bad}x${minutes + 2}` },
    isQuiet: { [series]: blip },
    value: bad,
  }
}

/** Two nodes report a gauge, and the cluster gets one alert. */
function ofCluster(metric: string, minutes: number, value: number): Case {
  const both = (values: string) => ({ [`${metric}{${NODE}}`]: values, [`${metric}{${OTHER_NODE}}`]: values })
  const [fires, isQuiet] = [both(`2x${minutes + 1}`), both(`0x${minutes} 2`)]
  return { atMinute: minutes + 1, fires, isQuiet, labels: CLUSTER, value }
}

const between = (atMinute: number, series: (values: string) => Series, bad: string, good: string): Case => ({
  atMinute,
  fires: series(bad),
  isQuiet: series(good),
})
const one = (series: string) => (values: string) => ({ [series]: values })
const disk = (free: string) => ({
  [`milena_disk_free_bytes{${NODE},directory="/data"}`]: free,
  [`milena_disk_size_bytes{${NODE},directory="/data"}`]: '10000x200',
})
const memory = (used: string) => ({
  [`milena_memory_used_bytes{${NODE},kind="requests"}`]: used,
  [`milena_memory_limit_bytes{${NODE},kind="requests"}`]: '100x20',
})
const controllers = (second: string) => ({
  [`kafka_controller_kafkacontroller_activecontrollercount{${NODE}}`]: '0x5',
  [`kafka_controller_kafkacontroller_activecontrollercount{${OTHER_NODE}}`]: second,
})
const GROUP = 'consumergroup="billing",topic="orders"'
const lag = one(`kafka_consumergroup_lag_sum{${NODE},${GROUP}}`)
const heldBack = one(`milena_consumergroup_held_back_partitions{${NODE},${GROUP}}`)
const committed = (offsets: string) => ({
  [`milena_consumergroup_stalled_partitions{${NODE},${GROUP}}`]: '1x40',
  [`kafka_consumergroup_current_offset_sum{${NODE},${GROUP}}`]: offsets,
})
const certificate = one(`milena_certificate_expiry_timestamp_seconds{${NODE},listener="CLIENTS"}`)
const shrinks = one(`kafka_server_replicamanager_isrshrinks_total{${NODE}}`)
const logins = one(`kafka_server_socket_server_metrics_failed_authentication_total{${NODE},listener="CLIENTS"}`)
const snapshotAge = (ages: string) => ({
  [`milena_remote_snapshot_age_seconds{${NODE}}`]: ages,
  [`milena_remote_snapshot_age_limit_seconds{${OTHER_NODE}}`]: '750x22',
})
const election = one(`milena_last_unclean_election_timestamp_seconds{${NODE}}`)
const crashLoop = one(`milena_problems{${NODE},problem="broker_crash_loop"}`)
const busy = one(`milena_event_loop_busy_seconds_total{${NODE}}`)
const MIRROR = 'mirror="move"'
const lost = one(`milena_mirror_lost_offsets{${NODE},${MIRROR}}`)
const ofMirror = (metric: string, minutes: number): Case => ({
  ...lasting(metric, minutes, { labels: `,${MIRROR}` }),
  labels: `${CLUSTER},${MIRROR}`,
})
/** A problem that has a rule of its own raises no second alert. */
const ofProblem = (alert: string, minutes: number): Case => ({
  ...lasting('milena_problems', minutes, { labels: `,problem="p",alert="${alert}"` }),
  isQuiet: { [`milena_problems{${NODE},problem="p",alert="MilenaLogDamaged"}`]: '1x20' },
  labels: `${CLUSTER},problem="p"`,
})

const CASES: Readonly<Record<string, Case>> = {
  MilenaCriticalProblem: ofProblem('MilenaCriticalProblem', 2),
  MilenaProblem: ofProblem('MilenaProblem', 15),
  MilenaNodeDown: { ...lasting('up', 2, { good: 1, bad: 0 }), isQuiet: { 'up{job="other"}': '0x5' } },
  MilenaNoMetrics: { ...between(12, one(`milena_info{${NODE}}`), '1 stale', '1x12'), labels: '' },
  MilenaBrokerFenced: ofCluster('kafka_controller_kafkacontroller_fencedbrokercount', 5, 2),
  // The node is down again when the rule is evaluated.
  MilenaNodeCrashLoop: between(8, crashLoop, '0 1 stale', '0 0 stale'),
  MilenaNodeNotReady: lasting('milena_ready', 5, { good: 1, bad: 0 }),
  MilenaBrokerUnhealthy: lasting('milena_broker_unhealthy', 1, { labels: ',fault="disk"' }),
  MilenaNoSingleController: { ...between(4, controllers, '0x5', '1 1 0 0 1'), labels: CLUSTER, value: 0 },
  MilenaVoterDown: {
    ...lasting('milena_voter_up', 2, { good: 1, bad: 0, labels: ',voter="2"' }),
    labels: `${CLUSTER},voter="2"`,
  },
  MilenaPartitionsOffline: ofCluster('kafka_controller_kafkacontroller_offlinepartitionscount', 1, 2),
  MilenaPartitionsWaiting: {
    ...lasting('milena_recovery_waiting_partitions', 1, { labels: ',reason="absent"' }),
    labels: NODE,
  },
  // The election in minute 70 precedes the node's first scrape, and the node restarts again soon after.
  MilenaUncleanElection: between(90, election, '_x71 4200x3 0x20', '0 60x90'),
  MilenaRecordsSetAside: lasting('milena_set_aside_committed_offsets', 0),
  MilenaCopiesWithoutSpace: lasting('milena_log_copies_waiting_for_space', 5),
  MilenaPartitionsBelowMinIsr: ofCluster('kafka_server_replicamanager_underminisrpartitioncount', 1, 4),
  MilenaPartitionsUnderReplicated: ofCluster('kafka_server_replicamanager_underreplicatedpartitions', 10, 4),
  // The restart of one node shrinks many ISRs once.
  MilenaIsrUnstable: between(35, shrinks, '0+1x35', '0 500x35'),
  MilenaTombstonesHeldBack: lasting('milena_cleaner_held_back_partitions', 24 * 60),
  MilenaDiskAlmostFull: between(2, disk, '900x2', '1100x2'),
  MilenaDiskFillingUp: between(70, disk, '3900-5x70', '3900-1x70'),
  MilenaLogDirectoryOffline: lasting('kafka_log_logmanager_logdirectoryoffline', 0, { labels: ',logdirectory="/d"' }),
  MilenaLogDamaged: lasting('milena_log_damage_outstanding', 15),
  MilenaCompactionFailed: lasting('kafka_log_logcleanermanager_uncleanable_partitions_count', 15),
  MilenaScrubBehind: lasting('milena_scrub_behind', 60),
  MilenaTieringFailing: lasting('milena_remote_failing', 10),
  MilenaSnapshotOld: { ...between(22, snapshotAge, '0+60x22', '660x22'), labels: CLUSTER },
  MilenaSnapshotsStopped: { ...between(8, snapshotAge, '30 stale', '30x5 stale _ 30'), labels: CLUSTER },
  MilenaRestoreUnconfirmed: ofCluster('milena_remote_restore_unconfirmed', 60, 2),
  MilenaCertificateExpiresSoon: between(20, certificate, `${29 * DAY}x20`, `${31 * DAY}x20`),
  MilenaCertificateAboutToExpire: between(20, certificate, `${6 * DAY}x20`, `${8 * DAY}x20`),
  MilenaLoginsFailing: between(25, logins, '0+120x25', '0+30x25'),
  MilenaAuditRecordsDropped: between(10, one(`milena_audit_dropped_records_total{${NODE}}`), '0x4 3x5', '3x10'),
  MilenaNoSpaceForReplicas: lasting('milena_replicas_without_space', 10),
  MilenaClockWrong: lasting('milena_clock_alarm', 10),
  MilenaMainThreadSaturated: between(25, busy, '0+55x25', '0+40x25'),
  MilenaMemoryBudgetExhausted: between(11, memory, '95x20', '50x20'),
  MilenaConsumerGroupStalled: { ...between(35, committed, '7x40', '7+1x40'), labels: `${CLUSTER},${GROUP}` },
  MilenaConsumerGroupHeldBack: { ...between(20, heldBack, '1x40', '0x40'), labels: `${CLUSTER},${GROUP}` },
  MilenaConsumerLagGrowing: { ...between(35, lag, '20000+9x40', '20000-9x40'), labels: `${CLUSTER},${GROUP}` },
  MilenaMirrorFailed: ofMirror('milena_mirror_failed_partitions', 1),
  MilenaMirrorStalled: ofMirror('milena_mirror_stalled_partitions', 10),
  MilenaMirrorSourceUnreachable: ofMirror('milena_mirror_source_unreachable', 5),
  MilenaMirrorIncomplete: ofMirror('milena_mirror_errors', 10),
  MilenaMirrorRecordsLost: { ...between(70, lost, '_x60 5x10', '5x70'), labels: `${CLUSTER},${MIRROR}` },
  MilenaMirrorTombstonesMissed: ofMirror('milena_mirror_missed_tombstones_partitions', 0),
  MilenaMirrorLateRecords: ofMirror('milena_mirror_late_offsets', 0),
  MilenaDeadLettersBlocked: lasting('milena_share_uncopied_records', 30, { labels: ',topic="t"' }),
  MilenaDeadLettersWaiting: lasting('milena_queue_available_dead_letters', 60, { labels: ',project="p",queue="q"' }),
}

function testsOf({ name, severity, template, runbook }: (typeof alerts)[number]): object[] {
  const {
    atMinute,
    fires,
    isQuiet,
    labels = Object.keys(fires)[0]!,
    value,
  } = CASES[name] ?? assert.fail('it has no case')
  const expected = Object.fromEntries(Array.from(labels.matchAll(/(\w+)="(.*?)"/g), ([, key, text]) => [key, text]))
  const summary = template
    .replace('{{ $value }}', String(value))
    .replace(/\{\{ \$labels\.(\w+) \}\}/g, (_, label) => expected[label])
  const test = (series: Series, exp_alerts: object[]) => ({
    interval: '1m',
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    alert_rule_test: [{ eval_time: `${atMinute}m`, alertname: name, exp_alerts }],
  })
  const alert = { exp_labels: { ...expected, severity }, exp_annotations: { summary, runbook_url: runbook } }
  return [test(fires, [alert]), test(isQuiet, [])]
}

const report = new Report('alerts')
const scratch = mkdtempSync(join(tmpdir(), 'milena-alerts-'))
const rules = join(MONITORING, 'alerts.yaml')

/** JSON is YAML too. */
function fileOf(contents: object): string {
  writeFileSync(join(scratch, 'file.yaml'), JSON.stringify(contents))
  return join(scratch, 'file.yaml')
}

await report.check('the rules are valid', async () => {
  assert.match(await run('promtool', ['check', 'rules', rules]), new RegExp(`SUCCESS: ${alerts.length} rules found`))
})
for (const alert of alerts) {
  await report.check(`${alert.name} fires when it should, and only then`, async () => {
    // promtool would otherwise evaluate all rules at each minute of each case.
    writeFileSync(join(scratch, 'rule.yaml'), alert.file)
    await run('promtool', ['test', 'rules', fileOf({ rule_files: ['rule.yaml'], tests: testsOf(alert) })])
  })
}
await report.check("the dashboard's queries are valid", async () => {
  const queries = panels.map(({ query }, at) => ({
    record: `panel${at}`,
    expr: query.replaceAll('$__rate_interval', '5m'),
  }))
  await run('promtool', ['check', 'rules', fileOf({ groups: [{ name: 'dashboard', rules: queries }] })])
})
rmSync(scratch, { recursive: true })
process.stdout.write(`alerts: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
