// The conditions under which a list may lack problems. They keep it from looking healthy because nothing was seen.

import { CLUSTER, type Condition, type Problem, problemOf } from './condition.ts'
import {
  itsBroker,
  itsController,
  itsDiskSpeed,
  itsDisks,
  itsEtcd,
  itsMachine,
  itsNetwork,
  observersNetwork,
} from './resources.ts'
import { MAX_PROBLEMS } from './tally.ts'

const COMMON = { severity: 'warning', section: 'Something could not be checked', isUnchecked: true } as const

/** A node finds these about itself. */
export const UNCHECKED = {
  check_failed: {
    ...COMMON,
    title: 'A check could not be made',
    meaning: 'It has failed or is slow, so its last findings may be out of date.',
    remedy: 'Solve the other problems first. If this one stays on a node that is not overloaded, report it as a bug.',
    needs: [itsDisks, itsDiskSpeed],
  },
  list_incomplete: {
    ...COMMON,
    title: 'This list may be incomplete',
    meaning:
      `A problem affects over ${MAX_PROBLEMS.toLocaleString('en')} topics, groups or nodes, or you lack Describe on ` +
      'some that were to be checked.',
    remedy: 'Solve the listed problems, or ask an administrator to run `milena problems`.',
  },
} satisfies Record<string, Condition>

/** The node that collects the cluster's list finds these, so they have no metric. */
export const UNASKED = {
  node_isolated: {
    ...COMMON,
    severity: 'critical',
    section: 'The network is broken',
    title: 'A broker reaches no other node',
    meaning: 'Either it is cut off or all others are down. This list has only what that broker sees.',
    remedy: 'If the other nodes run, repair its network, and ask one of them for this list. Otherwise start them.',
    breaks: [itsNetwork, itsEtcd, itsController],
  },
  broker_silent: {
    ...COMMON,
    title: 'Brokers do not respond',
    meaning: 'They count as running, but have not reported their problems.',
    remedy: 'Check that they run, and the network between the nodes.',
    hasPlainDetail: true,
    isObservation: true,
    breaks: [itsBroker, itsMachine],
    needs: [itsBroker, observersNetwork],
  },
  broker_not_checked: {
    ...COMMON,
    title: 'Brokers cannot report their problems',
    meaning: 'They run Apache Kafka or are still starting, so their disks and groups are not checked.',
    remedy: 'Finish the migration, and watch their metrics until then.',
  },
} satisfies Record<string, Condition>

export const incomplete = (sinceMs: number, part = ''): Problem =>
  problemOf(UNCHECKED.list_incomplete, { name: 'list_incomplete', subject: CLUSTER, part }, sinceMs)

/** One problem for each of the conditions that is listed in part. */
export const tooMany = (names: Iterable<string>, listed: readonly Problem[]): Problem[] =>
  [...names].flatMap((name) => {
    const first = listed.find((one) => one.name === name)
    return first === undefined ? [] : incomplete(first.sinceMs, name)
  })
