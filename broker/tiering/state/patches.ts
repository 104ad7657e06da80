// The difference between two JSON values, which is JSON itself:
//
//   []              the value is removed
//   [VALUE]         it is replaced
//   { NAME: PATCH } these members of an object, or these elements of an array, have changed
//
// Values are never modified, so what two of them share is equal without being visited.

export type Patch = readonly unknown[] | { readonly [name: string]: Patch }

const isNested = (value: unknown): value is object => typeof value === 'object' && value !== null
const isReplacement = (patch: Patch): patch is readonly unknown[] => Array.isArray(patch)
/** Users choose some names, so one may be `constructor` or `__proto__`. */
const memberOf = (value: object, name: string): unknown =>
  Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined

/** null if the two are equal. undefined counts as absent. */
export function patchOf(before: unknown, after: unknown): Patch | null {
  if (before === after) return null
  if (after === undefined) return []
  if (!isNested(before) || !isNested(after) || Array.isArray(before) !== Array.isArray(after)) return [after]
  const changes: [string | number, Patch][] = []
  if (Array.isArray(before) && Array.isArray(after)) {
    for (let index = 0; index < Math.max(before.length, after.length); index++) {
      const patch = patchOf(before[index], after[index])
      if (patch !== null) changes.push([index, patch])
    }
  } else {
    for (const name of [...Object.keys(after), ...Object.keys(before).filter((one) => !Object.hasOwn(after, one))]) {
      const patch = patchOf(memberOf(before, name), memberOf(after, name))
      if (patch !== null) changes.push([name, patch])
    }
  }
  return changes.length === 0 ? null : Object.fromEntries(changes)
}

/** The result shares with `before` all that has not changed. */
export function patched(before: unknown, patch: Patch): unknown {
  if (isReplacement(patch)) return patch[0]
  if (!isNested(before)) throw new Error(`assertion: a patch changes the members of ${typeof before}`)
  if (Array.isArray(before)) {
    const elements = [...before]
    for (const [index, change] of Object.entries(patch))
      elements[Number(index)] = patched(before[Number(index)], change)
    return elements.filter((element) => element !== undefined)
  }
  const members = new Map(Object.entries(before))
  for (const [name, change] of Object.entries(patch)) members.set(name, patched(members.get(name), change))
  return Object.fromEntries([...members].filter(([, value]) => value !== undefined))
}
