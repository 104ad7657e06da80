// The table of verdicts, and its text form. test/oracle/README.md explains how to read it.

import type { Fact } from './facts.ts'
import { formatUsers, parseUsers } from './user-sets.ts'

export const RECORDING = new URL('../../../oracle/acl-verdicts-4.4.0.txt', import.meta.url)

/** One request in one version. */
export interface Row {
  readonly api: string
  readonly version: number
  readonly label: string
  readonly users: readonly string[]
  /** The users whose response has each fact. A key is `outcome | subject`. */
  readonly facts: Map<string, Set<string>>
}

const BAR = ' | '

export const titleOf = ({ api, version, label }: Row): string => `${api} v${version}: ${label}`

export function addFacts({ facts }: Row, user: string, some: readonly Fact[]): void {
  for (const fact of some) {
    const key = fact.join(BAR)
    facts.set(key, (facts.get(key) ?? new Set<string>()).add(user))
  }
}

/** Versions of a request that have the same verdicts share a paragraph. */
export function formatTable(rows: readonly Row[]): string {
  const sorted = rows.toSorted((left, right) => left.api.localeCompare(right.api, 'en'))
  const paragraphs = Map.groupBy(sorted, (row) => [row.api, row.label, ...linesOf(row)].join('\n'))
  const texts = [...paragraphs.values()].map((same) => {
    const { api, label, users } = same[0]!
    const versions = same.map(({ version }) => `v${version}`).join(',')
    return [`${api} ${versions}: ${label} (${users.length} users)`, ...linesOf(same[0]!), ''].join('\n')
  })
  return texts.join('\n')
}

function linesOf({ facts, users }: Row): string[] {
  const cells = [...facts.keys()].sort().map((key) => [...key.split(BAR), formatUsers(facts.get(key)!, users)])
  return [...Map.groupBy(cells, ([outcome, , who]) => `${outcome}${who}`).values()].map((same) => {
    const [outcome, , who] = same[0]!
    return `  ${[outcome, same.map(([, subject]) => subject).join(' '), who].join(BAR)}`
  })
}

/** The text has only the number of a row's users, so `usersOf` names them. */
export function parseTable(text: string, usersOf: (api: string, label: string) => readonly string[]): Row[] {
  return text.split('\n\n').flatMap((paragraph) => {
    const [title, ...lines] = paragraph.trimEnd().split('\n')
    const [, api, versions, label, count] = /^(\w+) (\S+): (.+) \((\d+) users\)$/.exec(title!)!
    const users = usersOf(api!, label!)
    if (users.length !== Number(count)) throw new Error(`${title} now has ${users.length} users; record it again`)
    const facts = new Map<string, Set<string>>()
    for (const line of lines) {
      const [outcome, subjects, who] = line.trim().split(BAR)
      for (const subject of subjects!.split(' ')) facts.set(`${outcome}${BAR}${subject}`, parseUsers(who!, users))
    }
    return versions!
      .split(',')
      .map((name) => ({ api: api!, version: Number(name.slice(1)), label: label!, users, facts }))
  })
}
