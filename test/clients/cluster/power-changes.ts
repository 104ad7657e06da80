// The changes of voters that power-failure.ts interrupts. Four nodes have the role controller. An addition goes from
// three voters to four, and a removal from four to three.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually, until } from '../../harness/until.ts'
import type { MonitoredNode } from './servers.ts'

const LIST_KEY = btoa('/milena-voters')

/** What the list of voters says of one node, and what its etcd member is. */
interface Standing {
  readonly state: 'joining' | 'voting' | 'leaving' | 'unlisted'
  readonly member: 'a learner' | 'a member that votes' | 'no member'
}

const VOTER: Standing = { state: 'voting', member: 'a member that votes' }
const OBSERVER: Standing = { state: 'unlisted', member: 'no member' }

/** Each holds from its moment on, so a busy machine that misses the moment cuts the power at a later one. */
const MOMENTS = {
  joining: { action: 'add', hasCome: ({ state }: Standing) => state !== 'unlisted' },
  learner: { action: 'add', hasCome: ({ member }: Standing) => member !== 'no member' },
  promoted: { action: 'add', hasCome: ({ member }: Standing) => member === 'a member that votes' },
  leaving: { action: 'remove', hasCome: ({ state }: Standing) => state !== 'voting' },
  removed: { action: 'remove', hasCome: ({ member }: Standing) => member === 'no member' },
} as const
/** The leader is that of etcd. If another voter stays dead in a removal, the leader is the one that is removed. */
const VICTIMS = ['leader', 'changed', 'other'] as const

export interface Interruption {
  readonly moment: keyof typeof MOMENTS
  readonly victim: (typeof VICTIMS)[number]
}

export interface Change {
  readonly deadId: number
  /** Begins the change, and resolves once all nodes are suspended in its middle. */
  interrupt(): Promise<string>
  /** Waits until the change has ended. An addition may wait for the changed node, and a removal for any other. */
  checkEnded(running: readonly MonitoredNode[]): Promise<void>
}

/** Reads `all`, or a list of MOMENT:VICTIM. */
export function parseInterruptions(text: string): Interruption[] {
  // Additions and removals take turns, so that few changes are needed in between.
  const moments = ['joining', 'leaving', 'learner', 'removed', 'promoted'] as const
  const all = VICTIMS.flatMap((victim) => moments.map((moment) => ({ moment, victim })))
  if (text === 'all') return all
  const find = (word: string) => all.find(({ moment, victim }) => word === `${moment}:${victim}`)
  return text.split(',').map((word) => find(word) ?? assert.fail(`${word} is not (${moments}):(${VICTIMS})`))
}

export async function prepareChange(
  nodes: readonly MonitoredNode[],
  { moment, victim }: Interruption,
): Promise<Change> {
  const { action, hasCome } = MOMENTS[moment]
  const voters = await withVoterCount(nodes, action === 'add' ? 3 : 4)
  const leader = await leaderOf(voters)
  const [follower, other] = voters.filter((node) => node !== leader) as [MonitoredNode, MonitoredNode]
  const changed = nodes.find((node) => !voters.includes(node)) ?? (victim === 'other' ? leader : follower)
  const deadId = { leader, changed, other }[victim].id
  const wanted = action === 'add' ? nodes : voters.filter((node) => node !== changed)
  return {
    deadId,
    async interrupt() {
      const watched = socketOf(changed === leader ? follower : leader)
      const command = commandOf(nodes, action, changed.id, '--yes')
      try {
        await until(`the moment ${moment}`, async () => hasCome(await standingOf(watched, changed.id)), { pollMs: 0 })
        // The members reach each other only through their nodes.
        for (const node of nodes) node.suspend()
      } catch (cause) {
        throw new Error(`the command has printed: ${command.output}`, { cause })
      } finally {
        await command.stop('SIGKILL')
      }
      const { state, member } = await standingOf(watched, changed.id)
      return `node ${changed.id} is ${state} and has ${member}, node ${leader.id} has led, node ${deadId} stays dead`
    },
    async checkEnded(running) {
      const neededNodes = action === 'add' ? [changed] : wanted
      if (!neededNodes.every((node) => running.includes(node))) return
      for (const node of wanted) if (running.includes(node)) await untilVotersAre(node, nodes, wanted)
    },
  }
}

/** Adds or removes a voter without a fault if that is needed, and resolves to the voters. */
async function withVoterCount(nodes: readonly MonitoredNode[], count: number): Promise<readonly MonitoredNode[]> {
  const { id: lastId } = nodes.at(-1)!
  const listing = commandOf(nodes, 'list', '--json')
  assert.equal(await listing.exited(), 0, listing.output)
  const isVoter = (id: number) => (one) => one.id === id && one.state !== 'observer'
  const { controllers } = JSON.parse(listing.output)
  const observer = nodes.find(({ id }) => !controllers.some(isVoter(id)))
  const wanted = count === nodes.length ? nodes : nodes.filter(({ id }) => id !== (observer?.id ?? lastId))
  if ((observer === undefined) !== (count === nodes.length)) {
    const command = commandOf(nodes, observer ? 'add' : 'remove', observer?.id ?? lastId, '--yes')
    assert.equal(await command.exited(), 0, command.output)
  }
  for (const node of wanted) await untilVotersAre(node, nodes, wanted)
  return wanted
}

function commandOf(nodes: readonly MonitoredNode[], ...words: (string | number)[]): MilenaProcess {
  const bootstrap = ['--bootstrap', nodes.map(({ address }) => address).join()]
  return new MilenaProcess([...bootstrap, 'cluster', 'voters', ...words.map(String)])
}

async function untilVotersAre(at: MonitoredNode, nodes: readonly MonitoredNode[], wanted: readonly MonitoredNode[]) {
  const expected = nodes.map((node) => (wanted.includes(node) ? VOTER : OBSERVER))
  await eventually(`node ${at.id} has the voters ${wanted.map(({ id }) => id)}`, async () => {
    assert.deepEqual(await Promise.all(nodes.map(({ id }) => standingOf(socketOf(at), id))), expected)
    return true
  })
}

function leaderOf(voters: readonly MonitoredNode[]): Promise<MonitoredNode> {
  return eventually('etcd has a leader', async () => {
    const statuses = await Promise.all(voters.map((node) => call(socketOf(node), 'maintenance/status')))
    return voters[statuses.findIndex(({ header, leader }) => header.member_id === leader)]
  })
}

/** Reads only that member's own copy, which needs no quorum. */
async function standingOf(socketPath: string, nodeId: number): Promise<Standing> {
  const [{ kvs }, { members }] = await Promise.all([
    call(socketPath, 'kv/range', { key: LIST_KEY, serializable: true }),
    call(socketPath, 'cluster/member/list'),
  ])
  const listed = JSON.parse(atob(kvs[0].value)).voters.find((voter) => voter.nodeId === nodeId)
  const member = members.find(({ peerURLs }) => peerURLs[0] === `unix://voter-${nodeId}:0`)
  const kind = member?.isLearner ? 'a learner' : 'a member that votes'
  return { state: listed?.state ?? 'unlisted', member: member === undefined ? 'no member' : kind }
}

const socketOf = ({ pids }: MonitoredNode) => pids.map((pid) => `/proc/${pid}/cwd/client:0`).find(existsSync)!

async function call(socketPath: string, path: string, body = {}) {
  const sent = request({ socketPath, method: 'POST', path: `/v3/${path}`, signal: AbortSignal.timeout(20_000) })
  const [response] = await once(sent.end(JSON.stringify(body)), 'response')
  return json(response)
}
