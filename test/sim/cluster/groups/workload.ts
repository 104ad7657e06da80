// Consumer groups that rebalance and commit: a classic one, one with the protocol of KIP-848, and in half of the runs
// one with members of both kinds. history.ts checks what the members are told. After the faults each group must settle.

import { strict as assert } from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import { Setback } from '../../lasting-client.ts'
import { connectTo, type Requester } from '../../routing-client.ts'
import { clientSetting, createTopics, type Stage, type Workload } from '../workload.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import { GroupHistory } from './history.ts'
import {
  commitRequest,
  fetchOffsets,
  isAccepted,
  type Member,
  PARTITIONS,
  SESSION_TIMEOUT_MS,
  TOPIC,
} from './member.ts'

const KINDS = {
  classic: [ClassicMember, ClassicMember, ClassicMember],
  consumer: [ConsumerMember, ConsumerMember, ConsumerMember],
  mixed: [ClassicMember, ClassicMember, ConsumerMember],
}

const SETTLING_LIMIT_MS = 60_000
/** A group is settled if it keeps its generation for longer than a member that has gone can stay in it. */
const STEADY_MS = 1.5 * SESSION_TIMEOUT_MS
const POLL_MS = 250

interface Group {
  readonly history: GroupHistory
  readonly members: readonly Member[]
}

export async function startGroups(stage: Stage): Promise<Workload> {
  const { cluster } = stage
  const random = cluster.simulation.random.fork()
  await createTopics(stage, { [TOPIC]: PARTITIONS.length, __consumer_offsets: 1 })
  const kinds = Object.entries(KINDS).filter(([kind]) => kind !== 'mixed' || random.chance(0.5))
  const groups = kinds.map(([kind, classes]): Group => {
    const history = new GroupHistory(`group-${kind}`, kind !== 'mixed')
    const members = classes.map((Class, index) => {
      const setting = { ...clientSetting(stage, `${kind}-${index}`), history, random: random.fork() }
      return new Class({ ...setting, isStatic: random.chance(0.3) })
    })
    return { history, members }
  })
  const members = groups.flatMap((group) => group.members)
  const check = () => {
    for (const { fault } of members) if (fault !== null) throw fault
  }
  const untilAll = async (holds: (member: Member) => boolean) => {
    await cluster.runUntil(() => members.every(holds) || members.some(({ fault }) => fault !== null))
    check()
  }
  for (const { history } of groups) await repeated(stage, (client) => commitFirstOffsets(client, history))
  for (const member of members) member.start()
  await untilAll(({ committed }) => committed !== null)
  return {
    eventsPerOperation: 400,
    check,
    async drain() {
      for (const member of members) member.mood = 'steady'
      await settle(stage, groups, check)
      for (const member of members) member.mood = 'leaving'
      await untilAll(({ hasLeft }) => hasLeft)
      for (const { history } of groups) await repeated(stage, (client) => fetchOffsets(client, history))
    },
    verify() {
      const sums: Record<string, number> = {}
      for (const { history } of groups) {
        for (const [name, count] of Object.entries(history.counts)) sums[name] = (sums[name] ?? 0) + count
      }
      return sums
    },
  }
}

startGroups.properties = {
  'group.initial.rebalance.delay.ms': '100',
  'group.min.session.timeout.ms': String(SESSION_TIMEOUT_MS),
  'group.consumer.min.session.timeout.ms': String(SESSION_TIMEOUT_MS),
  'group.consumer.session.timeout.ms': String(SESSION_TIMEOUT_MS),
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500',
  'group.consumer.assignment.interval.ms': '200',
}

/** An empty group without offsets is deleted, and would count its generations from the start again. */
async function commitFirstOffsets(client: Requester, history: GroupHistory): Promise<void> {
  const claim = { memberId: '', instanceId: null, generation: -1, partitions: PARTITIONS }
  const commit = history.beginCommit(claim)
  const response = await client.send('OffsetCommit', 9, commitRequest(history, claim, commit.offset))
  if (response === null) throw new Setback('the connection is lost')
  for (const { errorCode } of response.topics[0]!.partitions) isAccepted('OffsetCommit', errorCode, [])
  history.onAcknowledged(commit)
}

/** Runs the simulation until the operation has ended without a Setback. */
function repeated({ cluster, pace }: Stage, operation: (client: Requester) => Promise<void>): Promise<void> {
  const attempt = async (): Promise<void> => {
    const client = await connectTo(cluster.clientHost, cluster.bootstrap, 'verifier')
    try {
      return await operation(client).finally(() => client.close())
    } catch (error) {
      if (!(error instanceof Setback)) throw error
    }
    await new Promise<void>((resolve) => pace.later(resolve))
    return await attempt()
  }
  return cluster.runUntilSettled(attempt())
}

async function settle({ cluster }: Stage, groups: readonly Group[], check: () => void): Promise<void> {
  const { simulation } = cluster
  const endMs = simulation.nowMs + SETTLING_LIMIT_MS
  let [before, changedAtMs] = ['', simulation.nowMs]
  while (simulation.nowMs < changedAtMs + STEADY_MS || !groups.every(isSettled)) {
    assert.ok(simulation.nowMs < endMs, `the groups do not settle: ${before}`)
    await simulation.run(POLL_MS)
    cluster.check()
    check()
    const claims = groups.flatMap(({ members }) => members.map(describe)).join('; ')
    if (claims !== before) [before, changedAtMs] = [claims, simulation.nowMs]
  }
}

function describe({ name, claim }: Member): string {
  return claim === null ? `${name} has no assignment` : `${name} has [${claim.partitions}] in ${claim.generation}`
}

/** All members are in one generation, each has committed in it, and each partition has exactly one owner. */
function isSettled({ members }: Group): boolean {
  const generations = new Set(members.flatMap(({ claim, committed }) => [claim?.generation, committed?.generation]))
  const owned = members.flatMap(({ claim }) => claim?.partitions ?? []).sort()
  return generations.size === 1 && isDeepStrictEqual(owned, PARTITIONS)
}
