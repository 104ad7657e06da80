// Alternating rounds on a running Kafka and a running Milena, for the comparison and for ../headline.

import { rmSync } from 'node:fs'
import { inShort } from '../detail.ts'
import { type Kind, kinds } from '../load/broker.ts'
import type { Case, Client } from './cases.ts'
import { buildClient, type Command } from './clients.ts'
import { deploy } from './deployment.ts'
import { Session, type Sizes } from './session.ts'

export const log = (line: string) => process.stdout.write(`${Math.round(performance.now() / 1000)} s, ${line}\n`)

export async function buildClients(chosen: readonly Case[]): Promise<Map<Client, Command>> {
  const commands = new Map<Client, Command>()
  for (const each of chosen) {
    if ('client' in each && !commands.has(each.client)) commands.set(each.client, await buildClient(each.client))
  }
  return commands
}

/** The first broker alternates between rounds and between cases, because the second inherits the disk's state. */
export function schedule(caseIndex: number, rounds: number): { kind: Kind; round: number }[] {
  return Array.from({ length: rounds }, (_, index) => {
    const order = (index + caseIndex) % 2 === 0 ? kinds : kinds.toReversed()
    return order.map((kind) => ({ kind, round: index + 1 }))
  }).flat()
}

/** Both deployments run side by side, so that their rounds can alternate without a cold start. */
export async function withSessions(
  nodes: 1 | 3,
  commands: ReadonlyMap<Client, Command>,
  sizes: Sizes,
  work: (sessions: ReadonlyMap<Kind, Session>) => Promise<void>,
): Promise<void> {
  const sessions = new Map<Kind, Session>()
  try {
    for (const kind of kinds) {
      const session = new Session(await deploy(kind, nodes), commands, sizes)
      sessions.set(kind, session)
      // An interrupted run must not leave gigabytes behind.
      process.once('exit', () => rmSync(session.deployment.root, { recursive: true, force: true, maxRetries: 3 }))
      log(`${nodes} × ${kind}, warm-up: ${inShort({ figures: await session.fillBacklog() })}`)
    }
    await work(sessions)
  } finally {
    for (const { deployment } of sessions.values()) await deployment.dispose()
  }
}

export const misuse = (message: string) =>
  Object.assign(new Error(message), { code: 'ERR_PARSE_ARGS_INVALID_OPTION_VALUE' })

export function readRoundsAndScale(values: { readonly rounds?: string; readonly scale?: string }, usualRounds: number) {
  const rounds = Number(values.rounds ?? usualRounds)
  if (!Number.isInteger(rounds) || rounds < 1) throw misuse('--rounds needs a positive whole number')
  const scale = Number(values.scale ?? 1)
  if (!Number.isFinite(scale) || scale <= 0) throw misuse('--scale needs a positive number')
  return { rounds, scale }
}
