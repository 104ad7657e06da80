// Walks as scenarios, a few seeds of each. SEED=n takes another one, SEEDS=n so many from there on.

import type { Scenario, Session } from '../session.ts'
import { admin } from './admin.ts'
import { fetches } from './fetches.ts'
import { groups } from './groups.ts'
import { producers } from './producers.ts'
import { records } from './records.ts'
import { settings } from './settings.ts'
import { shares } from './shares.ts'
import { streams } from './streams.ts'

/** How the names of these scenarios begin. */
export const WALK = 'walk: '

const walks: Readonly<Record<string, (session: Session, seed: number) => Promise<void>>> = {
  producers,
  groups,
  records,
  fetches,
  shares,
  admin,
  settings,
  streams,
}

export const FIRST_SEED = Number(process.env['SEED'] ?? 1)
const count = Number(process.env['SEEDS'] ?? (process.env['SEED'] === undefined ? 4 : 1))

export const walkScenarios: Readonly<Record<string, Scenario>> = Object.fromEntries(
  Object.entries(walks).flatMap(([name, walk]) =>
    Array.from({ length: count }, (_, at): [string, Scenario] => [
      `${WALK}${name} ${FIRST_SEED + at}`,
      (session) => walk(session, FIRST_SEED + at),
    ]),
  ),
)
