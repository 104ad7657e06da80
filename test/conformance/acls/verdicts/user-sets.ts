// Writes a set of users by the least rights that its members hold, as in `group:read unless group:read+topic:read`.
// The notation is exact for any set: whatever a term covers beyond the set follows after an `unless`.

import { NO_RIGHT } from './users.ts'

const [EVERYONE, OR, UNLESS] = ['everyone', ' or ', ' unless ']
const IMPLIED: Readonly<Record<string, string>> = {
  ...{ read: 'describe', write: 'describe', delete: 'describe', alter: 'describe' },
  alterConfigs: 'describeConfigs',
}

const rightsOf = (user: string) => (user === NO_RIGHT ? [] : user.split('+').map((right) => right.split(':')))

/** Whether the user has each right of the other one, or a right that implies it. */
function includes(user: string, other: string): boolean {
  return rightsOf(other).every(([type, wanted]) =>
    rightsOf(user).some(
      ([own, held]) => own === type && (held === 'all' || held === wanted || IMPLIED[held!] === wanted),
    ),
  )
}

export function formatUsers(some: ReadonlySet<string>, all: readonly string[]): string {
  if (some.size === all.length) return EVERYONE
  const members = all.filter((user) => some.has(user))
  const least = members.filter((user) => !members.some((other) => other !== user && includes(user, other)))
  const excess = all.filter((user) => !some.has(user) && least.some((other) => includes(user, other)))
  const text = least[0] === NO_RIGHT ? EVERYONE : least.join(OR)
  return excess.length === 0 ? text : `${text}${UNLESS}${formatUsers(new Set(excess), all)}`
}

export function parseUsers(text: string, all: readonly string[]): Set<string> {
  const [first, ...rest] = text.split(UNLESS)
  const least = first === EVERYONE ? [NO_RIGHT] : first!.split(OR)
  const covered = new Set(all.filter((user) => least.some((other) => includes(user, other))))
  return rest.length === 0 ? covered : covered.difference(parseUsers(rest.join(UNLESS), all))
}
