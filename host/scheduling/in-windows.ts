/**
 * A pending coordinator call holds 1 to 4 KiB of promises and closures, and a request can name a million things at a
 * few bytes each. The calls of one window still share an fsync.
 */
const WINDOW_SIZE = 512

/** For a level whose calls use windows themselves: the sizes of nested windows multiply. */
export const OUTER_WINDOW_SIZE = 16

/** As `Promise.all(items.map(call))`, but with at most `windowSize` calls pending at a time. */
export async function mapInWindows<Item, Result>(
  items: readonly Item[],
  call: (item: Item) => Result | Promise<Result>,
  windowSize = WINDOW_SIZE,
): Promise<Result[]> {
  const results: Result[] = []
  for (let start = 0; start < items.length; start += windowSize) {
    const window = items.slice(start, start + windowSize)
    results.push(...(await Promise.all(window.map((item) => call(item)))))
  }
  return results
}

/** As mapInWindows, with one call for each distinct key. Repeats of a key share its result. */
export async function mapDistinct<Result>(
  keys: readonly string[],
  call: (key: string) => Result | Promise<Result>,
): Promise<Result[]> {
  const distinct = [...new Set(keys)]
  const results = await mapInWindows(distinct, call)
  if (distinct.length === keys.length) return results
  const byKey = new Map(distinct.map((key, index) => [key, results[index]!]))
  return keys.map((key) => byKey.get(key)!)
}
