// Brokers that are down, cannot serve clients, or have no controller.

import { LONE_START } from '../../config/confirmation.ts'
import { FAULTS, faultTextsOf } from '../../metadata/broker-health.ts'
import { CLUSTER, type Condition, check, type Finding, nodeSubject } from '../condition.ts'
import type { ProblemSources } from '../sources.ts'
import { REFUSES_CLIENTS } from './lone-start.ts'

const NOT_READY = {
  severity: 'critical',
  section: 'A node is not ready',
  alerts: ['MilenaNodeNotReady'],
  hasPlainDetail: true,
} as const

const conditions = {
  lone_node_refuses_clients: REFUSES_CLIENTS,
  metadata_lost: {
    ...NOT_READY,
    title: 'Brokers do not accept the stored metadata',
    meaning: 'The controller or etcd has lost metadata, or has some that they cannot use. Nothing fails over.',
    remedy: 'Restart no node yet. Bring the lost data back, or recover the metadata from the nodes.',
    manual: 'guides/recover-the-metadata.md',
  },
  no_controller: {
    severity: 'critical',
    section: 'There is no controller',
    alerts: ['MilenaCriticalProblem', 'MilenaNoSingleController'],
    title: 'Brokers reach no controller',
    meaning: 'Partitions are still served, but nothing fails over and no topic can be changed.',
    remedy: "Start the controller's node, or a majority of etcd's members, and check the network between them.",
    manual: 'guides/etcd.md#faults',
    hasPlainDetail: true,
  },
  broker_down: {
    severity: 'critical',
    section: 'A node is down',
    alerts: ['MilenaBrokerFenced', 'MilenaNodeDown', 'MilenaNoMetrics'],
    title: 'Brokers are down',
    meaning: 'They are stopped, still starting, or cut off from the controller.',
    remedy:
      'Read their logs and start them, and restart no other node meanwhile. Replace a node whose machine is lost. ' +
      'If you removed it on purpose, run `milena cluster unregister ID`.',
    manual: 'guides/cluster.md#removing-or-replacing-a-node',
    hasPlainDetail: true,
  },
  broker_unhealthy: {
    ...NOT_READY,
    alerts: ['MilenaBrokerUnhealthy'],
    title: 'Brokers are unhealthy',
    meaning: 'They cannot commit, or only slowly, so healthy replicas lead in their place.',
    remedy: 'Repair the disk, the network or the master key. The broker then rejoins by itself.',
    manual: 'internals/replication.md#unhealthy-brokers',
    hasPlainDetail: false,
  },
  disk_unwritable: {
    ...NOT_READY,
    title: 'Brokers cannot write to disk',
    meaning: 'Produce requests, offset commits and transactions fail there.',
    remedy: 'Make space on a full disk, or repair a failed one. If logs are offline, restart the broker afterwards.',
    manual: 'guides/troubleshoot.md#full-disk',
  },
  too_many_files: {
    ...NOT_READY,
    title: 'Brokers have too many open files',
    meaning: 'They refuse new connections.',
    remedy: "Find the client that holds the connections with `milena clients`, or raise the process's file limit.",
  },
  setting_unusable: {
    ...NOT_READY,
    title: 'A replication factor cannot be met',
    meaning: 'Groups, transactions or new topics do not work with this number of nodes.',
    remedy: 'Start the remaining nodes, or lower the property.',
  },
} satisfies Record<string, Condition>

type Name = keyof typeof conditions

/**
 * What keeps this broker from serving clients. /readyz runs this at every probe, so it has to be cheap. It prints the
 * details, and operators alert on those lines, so a released one keeps its wording.
 */
export function* findUnready(sources: ProblemSources): Generator<Finding<Name> & { readonly detail: string }> {
  const { host, environment, metadata, nodeId, replicas, health, control } = sources
  const found = (name: Name, detail: string, part = '') => ({ name, subject: nodeSubject(nodeId), detail, part })
  if (metadata.image.brokers.get(nodeId)?.fenced !== false) yield found('broker_down', 'fenced')
  for (const reason of [metadata.refusal, control.doubt]) if (reason !== null) yield found('metadata_lost', reason)
  if (!sources.config.admitsClients) yield found('lone_node_refuses_clients', LONE_START)
  if (replicas.directories.every(({ isOffline }) => isOffline)) {
    yield found('disk_unwritable', 'no log directory is online')
  }
  for (const path of environment.space.fullDirectories()) {
    yield found('disk_unwritable', `the disk is full: ${path}`, path)
  }
  const { faults, problems } = health
  yield* faults.map((fault, index) => found('broker_unhealthy', problems[index]!, FAULTS[fault].text))
  const offlineCount = environment.space.offlineLogs.size
  if (offlineCount > 0) {
    yield found('disk_unwritable', `logs are offline until a restart, as an fsync found no space: ${offlineCount}`)
  }
  if (host.descriptors?.acceptsConnections === false) {
    yield found('too_many_files', 'too many open files: new connections are refused')
  }
  for (const line of sources.settingProblems()) {
    yield { ...found('setting_unusable', line, line.split('=')[0]), subject: CLUSTER }
  }
}

export const brokers = check({
  what: 'the brokers',
  conditions,
  start: (sources) =>
    function* () {
      const { control, metadata, nodeId } = sources
      yield* findUnready(sources)
      const detail = control.channel.fault ?? control.lifecycle.problem ?? metadata.problem
      if (detail !== null) yield { name: 'no_controller', subject: nodeSubject(nodeId), detail }
      for (const broker of metadata.image.brokers.values()) {
        const subject = nodeSubject(broker.id)
        if (broker.fenced) yield { name: 'broker_down', subject }
        for (const part of faultTextsOf(broker)) yield { name: 'broker_unhealthy', subject, part }
      }
    },
})
