// Brokers that are down, cannot serve clients, or have no controller.

import { LONE_START } from '../../config/confirmation.ts'
import { FAULT_NAMES, FAULTS, type Fault, faultTextsOf } from '../../metadata/broker-health.ts'
import { followCleanStops, RESTART_MINUTES } from '../clean-stops.ts'
import { CLUSTER, type Condition, check, type Finding, nodeSubject, type Resources } from '../condition.ts'
import { holdersText } from '../holders.ts'
import {
  anyMachine,
  controllersMachine,
  itsBroker,
  itsController,
  itsDirectory,
  itsDiskSpeed,
  itsDisks,
  itsEtcd,
  itsMachine,
  itsNetwork,
  itsSession,
  SERVICES,
} from '../resources.ts'
import type { ProblemSources } from '../sources.ts'
import { REFUSES_CLIENTS } from './lone-start.ts'

const NOT_READY = {
  severity: 'critical',
  section: 'A node is not ready',
  alerts: ['MilenaNodeNotReady'],
  hasPlainDetail: true,
} as const

/** The resource that each fault of an unhealthy broker shows to be broken. */
const FAULTY: Readonly<Record<Fault, Resources | null>> = {
  disk_full: itsDisks,
  disk_failing: itsDisks,
  disk_hung: itsDiskSpeed,
  disk_slow: itsDiskSpeed,
  unreachable: itsNetwork,
  link_broken: itsNetwork,
  links_broken: itsNetwork,
  key_unavailable: null,
}

const itsFault: Resources = (problem, topology) => {
  const fault = FAULT_NAMES.find((name) => FAULTS[name].text === problem.part)
  return (fault && FAULTY[fault]?.(problem, topology)) ?? []
}

/** A finding without a directory is about all of them. */
const itsDirectories: Resources = (problem, topology) =>
  (problem.part === '' ? itsDisks : itsDirectory)(problem, topology)

const conditions = {
  lone_node_refuses_clients: REFUSES_CLIENTS,
  metadata_lost: {
    ...NOT_READY,
    title: 'Brokers do not accept the stored metadata',
    meaning: 'It lacks changes that they have seen, or has some that they cannot use. Nothing fails over.',
    remedy: 'Restart no node yet. Bring the lost data back, or recover the metadata from the nodes.',
    manual: 'guides/recover.md#recovering-the-metadata',
    breaks: [itsController, itsSession],
  },
  no_controller: {
    severity: 'critical',
    section: 'There is no controller',
    alerts: ['MilenaCriticalProblem', 'MilenaNoSingleController'],
    title: 'Brokers reach no controller',
    meaning: 'Partitions are still served, but nothing fails over and no topic can be changed.',
    remedy: 'Check their network. If no broker reaches a controller, start its node, or a majority of the voters.',
    manual: 'guides/cluster.md#faults',
    hasPlainDetail: true,
    service: () => SERVICES.controller,
    breaks: [itsController, itsSession],
    needs: [itsEtcd, itsController, controllersMachine],
  },
  broker_down: {
    severity: 'critical',
    section: 'A node is down',
    alerts: ['MilenaBrokerFenced', 'MilenaNodeDown', 'MilenaNoMetrics'],
    title: 'Brokers are down',
    meaning:
      'They are stopped, still starting, or cut off from the controller. After a clean stop, this is only a warning ' +
      `for ${RESTART_MINUTES} minutes.`,
    remedy:
      'Read their logs, and start them or repair their network. Restart no other node meanwhile. If a machine is ' +
      'lost, replace its node, or remove it if the others can hold its replicas.',
    manual: 'guides/replace.md',
    hasPlainDetail: true,
    breaks: [itsBroker, itsMachine],
    needs: [itsDisks, itsSession],
  },
  broker_unhealthy: {
    ...NOT_READY,
    alerts: ['MilenaBrokerUnhealthy'],
    title: 'Brokers are unhealthy',
    meaning: 'They cannot commit, or only slowly, so healthy replicas lead in their place.',
    remedy: 'Repair the disk, the network or the master key. The broker then rejoins by itself.',
    manual: 'internals/replication.md#unhealthy-brokers',
    hasPlainDetail: false,
    breaks: [itsBroker, itsFault],
    needs: [itsFault],
  },
  disk_unwritable: {
    ...NOT_READY,
    title: 'Brokers cannot write to disk',
    meaning: 'Produce requests, offset commits and transactions fail there.',
    remedy:
      'Make space on a full disk, remove files if it lacks inodes, or repair a failed one. ' +
      'For EDQUOT raise the disk quota, and for EFBIG the limit on file sizes (`ulimit -f`). ' +
      'If logs are offline, restart the broker afterwards.',
    manual: 'guides/monitor.md#full-disk',
    breaks: [itsBroker, itsDisks, itsDirectory],
    needs: [itsDirectories],
  },
  too_many_files: {
    ...NOT_READY,
    title: 'Brokers have too many open files',
    meaning: 'They refuse new connections.',
    remedy:
      'If the named client leaks connections, restart it, and limit its address with `max.connections.per.ip`. ' +
      "If the connections are intended, raise the broker's limit of open files, and restart it.",
    breaks: [itsBroker, itsNetwork, itsDisks],
  },
  setting_unusable: {
    ...NOT_READY,
    title: 'A replication factor cannot be met',
    meaning: 'Groups, transactions or new topics do not work with this number of nodes.',
    remedy: 'Start the remaining nodes, or lower the property.',
    needs: [anyMachine],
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
  for (const reason of [metadata.refusal, control.staleReason])
    if (reason !== null) yield found('metadata_lost', reason)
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
  start(sources) {
    const isRestarting = followCleanStops(sources.host.clock, sources.metadata)
    return function* () {
      const { control, metadata, nodeId } = sources
      const { space } = sources.environment
      // The first finding of a problem gives its detail, and this one says more than /readyz does.
      for (const part of space.fullDirectories()) {
        const { isOutOfInodes, limitError } = space.reserveOf(part)!
        const found = { name: 'disk_unwritable', subject: nodeSubject(nodeId), part } as const
        if (isOutOfInodes) yield { ...found, detail: `no inode is free in ${part}, so no file can be created` }
        else if (limitError !== null)
          yield { ...found, detail: `${part} has free space, but writes fail: ${limitError}` }
      }
      if (sources.host.descriptors?.acceptsConnections === false) {
        yield { name: 'too_many_files', subject: nodeSubject(nodeId), detail: holdersText(sources) }
      }
      yield* findUnready(sources)
      const detail = control.channel.fault ?? control.lifecycle.problem ?? metadata.problem
      if (detail !== null) yield { name: 'no_controller', subject: nodeSubject(nodeId), detail }
      for (const broker of metadata.image.brokers.values()) {
        const subject = nodeSubject(broker.id)
        const severity = isRestarting(broker.id) ? 'warning' : 'critical'
        if (broker.fenced) yield { name: 'broker_down', subject, severity }
        for (const part of faultTextsOf(broker)) yield { name: 'broker_unhealthy', subject, part }
      }
    }
  },
})
