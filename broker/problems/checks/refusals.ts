// What this node keeps refusing, from the streaks of network/clients/refusal-streaks.ts.

import { printable } from '../../../host/logging/log-line.ts'
import { LONE_START } from '../../config/confirmation.ts'
import { type ClientIdentity, isLoggedIn } from '../../network/clients/client.ts'
import { type RefusalStreak, reasonKey } from '../../network/clients/refusal-streaks.ts'
import { type Condition, check, type Finding, nodeSubject, type Resources, type Subject } from '../condition.ts'
import { itsDisks, itsLogFiles, itsWrites } from '../resources.ts'

/** For each condition. No client may fill the cluster's list, because one that is cut off fails the doctor. */
export const MAX_LISTED = 20
const MAX_NAMED_CLIENTS = 3

const COMMON = { severity: 'warning', section: 'A node keeps refusing something', unit: 'refusal' } as const

/** Most errors are the client's own, and do not follow from a fault that the cluster has at the same time. */
const atError =
  (error: string, resources: Resources): Resources =>
  (problem, topology) =>
    problem.part.includes(error) ? resources(problem, topology) : []

const conditions = {
  nodes_refused: {
    ...COMMON,
    title: 'Other nodes are refused',
    meaning: 'They cannot join or replicate. They may have a wrong password, cluster id or `node.id`.',
    remedy: 'Correct the properties of the node at that address, or stop it if it does not belong to this cluster.',
    hasPlainDetail: true,
  },
  connections_refused: {
    ...COMMON,
    title: 'Connections or logins are refused',
    meaning: 'Clients or nodes keep failing at a limit, at the TLS handshake or at the login, or are disconnected.',
    remedy:
      'Correct the settings or the certificate of the client at that address. At a limit of the whole broker, ' +
      'another client may be at fault: `milena clients` shows who holds the connections.',
    manual: 'guides/monitor.md#who-is-connected',
    hasPlainDetail: true,
  },
  requests_refused: {
    ...COMMON,
    title: 'Kafka requests are refused',
    meaning: 'Clients keep getting an error that no failover or rebalance explains.',
    remedy: 'Correct the client, its ACLs, or the setting that refuses it.',
    needs: [
      atError('NOT_ENOUGH_REPLICAS', itsWrites),
      atError('KAFKA_STORAGE_ERROR', itsDisks),
      atError('KAFKA_STORAGE_ERROR', itsLogFiles),
    ],
    hasPlainDetail: true,
  },
  producers_fenced: {
    ...COMMON,
    title: 'Producers are fenced again and again',
    meaning:
      "Two producers use the same transactional id and abort each other's transactions, or one takes longer than " +
      'its `transaction.timeout.ms`.',
    remedy:
      'Stop the instance that should not run, or give each its own `transactional.id`. If there is only one, ' +
      'shorten its transactions or raise the timeout.',
  },
  http_requests_refused: {
    ...COMMON,
    title: 'HTTP requests are refused',
    meaning: 'Clients of the REST API, SQS or the schema registry keep getting an error.',
    remedy: 'Correct the client, its credentials or its role, or raise the quota.',
  },
} satisfies Record<string, Condition>

type Name = keyof typeof conditions

const NAMES = {
  node: 'nodes_refused',
  connection: 'connections_refused',
  request: 'requests_refused',
  producer: 'producers_fenced',
  http: 'http_requests_refused',
} as const

export const refusals = check({
  what: 'the refusals',
  conditions,
  start: ({ host: { clock }, nodeId, clientList }) =>
    function* () {
      const node = nodeSubject(nodeId)
      // A node that has started alone is a problem of its own.
      const streaks = roundRobin(clientList.streaks.lasting()).filter(({ refusal }) => refusal.reason !== LONE_START)
      for (const [name, ofName] of Map.groupBy(streaks, ({ refusal }) => NAMES[refusal.of])) {
        const all = [...Map.groupBy(ofName, findingKey).values()]
        const found = (same: RefusalStreak[]) => ({ name, ...totalOf(same, clock.monotonic()) })
        for (const same of all.slice(0, MAX_LISTED)) yield { ...found(same), ...describe(same, node) }
        const rest = all.slice(MAX_LISTED).flat()
        if (rest.length > 0) yield { ...found(rest), subject: node, part: 'further reasons and subjects' }
      }
    },
})

/** Each owner's first streak comes before any owner's second, so that one owner cannot hide the others. */
function roundRobin(byOwner: readonly RefusalStreak[][]): RefusalStreak[] {
  const ranked = byOwner.flatMap((streaks) => streaks.map((streak, rank) => ({ streak, rank })))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ streak }) => streak)
}

/** The reason comes first, and a topic's name has no space. */
function findingKey({ refusal }: RefusalStreak): string {
  const { subject } = refusal
  const reason = reasonKey(refusal)
  return subject === undefined || subject.type === 'other' ? reason : `${reason}\0${subject.type}\0${subject.name}`
}

function totalOf(streaks: readonly RefusalStreak[], nowMs: number): Pick<Finding, 'count' | 'forMs'> {
  const count = streaks.reduce((sum, one) => sum + one.count, 0)
  return { count, forMs: nowMs - streaks.reduce((first, { sinceMs }) => Math.min(first, sinceMs), nowMs) }
}

/** The clients are in the detail, because whoever may describe a topic may not yet learn who else uses it. */
function describe(same: readonly RefusalStreak[], node: Subject): Omit<Finding<Name>, 'name'> {
  const { reason, subject } = same[0]!.refusal
  // A name with a control character is no valid topic, and as a subject it would have to stay unescaped.
  const isResource = subject !== undefined && subject.type !== 'other' && printable(subject.name) === subject.name
  return {
    subject: isResource ? { type: subject.type === 'topic' ? 'topic' : 'group', id: subject.name } : node,
    part: printable(reason),
    detail: printable(firstFew(same, streakText)),
  }
}

/** Names the first clients, and counts the rest. */
export function firstFew<Client>(clients: readonly Client[], textOf: (client: Client) => string): string {
  const texts = clients.slice(0, MAX_NAMED_CLIENTS).map(textOf)
  if (clients.length > MAX_NAMED_CLIENTS) texts.push(`and ${clients.length - MAX_NAMED_CLIENTS} more`)
  return texts.join('; ')
}

function streakText({ client, refusal: { subject, message } }: RefusalStreak): string {
  return [clientText(client), subject?.type === 'other' && subject.name, message].filter(Boolean).join(': ')
}

/** Such as `client "billing" of User:ada at 10.0.0.7 on CLIENTS`. */
export function clientText(client: ClientIdentity): string {
  const { clientId, user, address, listener } = client
  const id = clientId === null ? 'a client' : `client ${JSON.stringify(clientId)}`
  return `${id}${isLoggedIn(client) ? ` of ${user}` : ''}${address && ` at ${address}`} on ${listener}`
}
