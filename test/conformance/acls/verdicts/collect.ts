// Asks a fresh broker for all verdicts. The same code records Kafka's and replays them against Milena.

import type { ApiName, ResponseOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import type { Session } from '../../session.ts'
import { type Case, UNKNOWN_ID } from '../case.ts'
import { grant, RULE_TOPICS, withEachCombination } from '../rules.ts'
import { setUpMatrix } from '../scenarios.ts'
import { prepareCases } from './cases.ts'
import { type Fact, factsOf } from './facts.ts'
import { addFacts, type Row } from './table.ts'
import { ACLS, loginOf, usersOf } from './users.ts'

const COMBINED = 'combined ACLs, '

export const usersOfRow = (api: string, label: string): string[] =>
  label.startsWith(COMBINED) ? ['alice'] : usersOf(api as ApiName)

/** Kafka leaves a partition out of a share fetch while it loads its state. */
const dependsOnTiming = (api: ApiName, [outcome, subject]: Fact) =>
  api === 'ShareFetch' && outcome === 'allowed' && subject !== '-'

/** Each request is sent in its oldest and its newest version. The live matrix compares those in between. */
export async function collectVerdicts(s: Session): Promise<Row[]> {
  const ids = await setUpMatrix(s)
  const cases = await prepareCases(s)
  await grant(s, ACLS)
  const peers = new Map<string, ReturnType<Session['connectionsOf']>>()
  const idOf = (topic: string) => ids.get(topic) ?? UNKNOWN_ID
  const nameOfId = (topicId: string) => [...ids].find(([, id]) => id === topicId)?.[0] ?? 'unknown-id'

  const collect = async ({ api, label, body, toController, onlyDenials }: Case, version: number): Promise<Row> => {
    const row = { api, version, label, users: usersOfRow(api, label), facts: new Map() }
    for (const user of row.users) {
      const login = loginOf(user)
      if (!peers.has(login)) peers.set(login, s.connectionsOf(login))
      const peer = peers.get(login)![toController ? 'controller' : 'broker']
      const response = await s.get(api, version, body({ idOf, user: login, version }) as never, peer)
      const facts = factsOf(response, { nameOfId, onlyDenials: onlyDenials === true })
      // Some resources are named after the user, so that no request depends on an earlier one.
      const anonymous = (name: string) => (name === login ? 'USER' : name.replace(`-${login}-${version}`, '-USER'))
      const stable = facts.filter((fact) => !dependsOnTiming(api, fact))
      addFacts(
        row,
        user,
        stable.map(([outcome, subject]) => [outcome, anonymous(subject)]),
      )
      if (api === 'DeleteTopics') await createAgain(s, response as ResponseOf<'DeleteTopics'>, ids)
    }
    return row
  }

  const rows: Row[] = []
  for (const one of cases) {
    const versions = s.versionsOf(one.api, one.since, one.until)
    for (const version of new Set([versions[0]!, versions.at(-1)!])) rows.push(await collect(one, version))
  }
  await withEachCombination(s, async (name) => {
    const label = `${COMBINED}${name}`
    const producer = { transactionalId: null, transactionTimeoutMs: 1 }
    rows.push(await collect({ api: 'Metadata', label, body: () => RULE_TOPICS }, 12))
    rows.push(await collect({ api: 'InitProducerId', label, body: () => producer, onlyDenials: true }, 4))
  })
  return rows
}

async function createAgain(s: Session, { responses }: ResponseOf<'DeleteTopics'>, ids: Map<string, string>) {
  for (const { name, errorCode } of responses) {
    if (errorCode !== ErrorCode.NONE) continue
    const request = { topics: [{ name, topicId: ZERO_UUID }], allowAutoTopicCreation: false }
    await s.settled(name!, 'Metadata', 12, request, ({ topics }) => topics[0]!.errorCode !== ErrorCode.NONE)
    ids.set(name!, await s.topic(name!))
  }
}
