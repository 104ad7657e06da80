// The words in which a controller says for whom it waits, or why it refuses to join.

import { voterName } from './access.ts'
import { type Description, stateOf } from './calls.ts'
import { otherVotersText } from './directory.ts'
import type { KnownVoters, Poll } from './known-voters.ts'
import { idsIn } from './list/list.ts'
import type { Intent, Step, VoterState, WaitReason } from './rule.ts'

const WAITS: Readonly<Record<WaitReason, { readonly text: string; readonly of: (found: Description) => string }>> = {
  'no response': { text: 'a new cluster needs all voters', of: () => 'it responds' },
  'only itself': {
    text:
      'controller.quorum.bootstrap.servers has led only to this node, but may stand for others too: ' +
      "name each controller there by its own listener's address",
    of: () => 'it responds',
  },
  'not founded': { text: 'the first voter has to reach all others', of: () => 'its log says what it waits for' },
  'no founder': {
    text:
      'this node only joins a cluster, because it was formatted for that ' +
      'or is not among its controller.quorum.bootstrap.servers',
    of: () => 'it has no cluster yet',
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
      'if most voters have lost their disks for good, see docs/guides/recover-the-metadata.md',
    of({ nonce, isServing }) {
      if (isServing) return 'it serves'
      return nonce === null ? 'it has the state, but no majority' : 'it has no state either'
    },
  },
}

function intentText({ source, founderIds }: Intent): string {
  if (source !== 'format') return `it names ${founderIds.join(', ')}`
  if (founderIds.length > 1) return `it was formatted with --initial-controllers for ${founderIds.join(', ')}`
  return `it was formatted with ${founderIds.length === 0 ? '--no-initial-controllers' : '--standalone'}`
}

export function waitText(known: KnownVoters, poll: Poll, reason: WaitReason, forIds: readonly number[]): string {
  const { text, of } = WAITS[reason]
  const details = forIds.map((nodeId) => {
    const found = poll.statuses.get(nodeId) ?? 'it has not responded'
    return `${voterName(known.entryOf(nodeId))}: ${typeof found === 'string' ? found : of(found)}`
  })
  const silent = reason === 'no response' ? poll.silent.filter(({ entry }) => entry.nodeId === undefined) : []
  return [...details, ...silent.map(({ entry, error }) => `${voterName(entry)}: ${error.message}`), text].join('; ')
}

export function refusalText({ other, reason }: Step & { readonly action: 'refuse' }, own: VoterState): string {
  if (reason === 'other list') {
    return `voter ${other.nodeId} ${otherVotersText(idsIn(other.quorum!.list), own.intent.founderIds)}`
  }
  const found = `this node's directories or its CLUSTER_ID are of cluster ${own.clusterId}`
  return `${found}, but the voters have ${other.clusterId}: check its disks, and the voters' addresses in its settings`
}
