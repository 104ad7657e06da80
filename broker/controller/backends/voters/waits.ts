// The words in which a controller says for whom it waits, or why it refuses to join.

import { SERVERS, VOTERS } from '../../../config/controllers.ts'
import { voterName } from './access.ts'
import { type Description, stateOf } from './calls.ts'
import type { KnownVoters, Poll } from './known-voters.ts'
import type { Intent, Step, VoterState, WaitReason } from './rule.ts'
import { NO_VOTER } from './voter-client.ts'

type Wait = Step & { readonly action: 'wait' }

const TO_GROW =
  `if that is a single node, restart it with its own address and those of the new controllers in ${SERVERS}, ` +
  `and without ${VOTERS}`

const WAITS: Readonly<Record<WaitReason, { readonly text: string; readonly of: (found: Description) => string }>> = {
  'no response': { text: 'a new cluster needs all voters', of: () => 'it responds' },
  'only itself': {
    text:
      'controller.quorum.bootstrap.servers has led only to this node, but may stand for others too: ' +
      "name each controller there by its own listener's address",
    of: () => 'it responds',
  },
  'not bootstrapped': { text: 'the first voter has to reach all others', of: () => 'its log says what it waits for' },
  'no initial voter': {
    text:
      'this node only joins a cluster, because it was formatted for that or its settings name only others; ' +
      'docs/guides/cluster.md says which nodes begin one',
    of: () => 'it has no cluster yet',
  },
  'names an observer': {
    text:
      `a new cluster needs all of its ${SERVERS} as first voters: ` +
      'name only those, and the same in every file, or format exactly one node with --standalone',
    of: () => 'it only joins a cluster',
  },
  'other list': {
    text: 'the settings and the formats must name the same first voters everywhere',
    of: (found) => intentText(stateOf(found).intent),
  },
  'other cluster': {
    text: "the voters' directories and CLUSTER_ID must be of one cluster",
    of: ({ clusterId }) => `it belongs to cluster ${clusterId}`,
  },
  'being removed': { text: 'this voter is being removed, and then goes on as an observer', of: () => 'it responds' },
  'no majority': {
    text:
      'this voter has to copy the state from a majority; ' +
      'if most voters have lost their disks for good, see docs/guides/recover.md',
    of({ nonce, isServing }) {
      if (isServing) return 'it serves'
      return nonce === null ? 'it has the state, but no majority' : 'it has no state either'
    },
  },
}

function intentText({ source, initialVoterIds }: Intent): string {
  if (source !== 'format') return `it names ${initialVoterIds.join(', ')}`
  if (initialVoterIds.length > 1)
    return `its --initial-controllers, or the voters in Kafka's log, are ${initialVoterIds.join(', ')}`
  return `it was formatted with ${initialVoterIds.length === 0 ? '--no-initial-controllers' : '--standalone'}`
}

export function waitText(known: KnownVoters, poll: Poll, { reason, forIds }: Wait, own: Intent): string {
  const details = forIds.map((nodeId) => {
    const found = poll.statuses.get(nodeId) ?? 'it has not responded'
    return `${voterName(known.entryOf(nodeId))}: ${typeof found === 'string' ? found : WAITS[reason].of(found)}`
  })
  if (reason !== 'no response') return [...details, WAITS[reason].text].join('; ')
  const silent = poll.silent.filter(({ entry }) => entry.nodeId === undefined)
  const isSingle = silent.some(({ error }) => error.code === NO_VOTER)
  const unheard = silent.map(({ entry, error }) => `${voterName(entry)}: ${error.message}`)
  return [...details, ...unheard, isSingle ? TO_GROW : silenceText(own)].join('; ')
}

function silenceText({ source, initialVoterIds }: Intent): string {
  if (source !== 'format' || initialVoterIds.length > 1) return WAITS['no response'].text
  if (initialVoterIds.length === 0)
    return 'this node was formatted with --no-initial-controllers, and only joins a cluster'
  return `a single first voter, as after --standalone, waits for all ${SERVERS}, because one may have the cluster`
}

export function refusalText({ other }: Step & { readonly action: 'refuse' }, own: VoterState): string {
  const found = `this node's directories or its CLUSTER_ID are of cluster ${own.clusterId}`
  return `${found}, but the voters have ${other.clusterId}: check its disks, and the voters' addresses in its settings`
}
