// Orders test files by how much they speak of what a changed file does. A folder's slow files can take longer than the
// budget, and neither their names nor their imports tell which of them exercise a given file.

import type { SourceFile } from '../tidy/source-files.ts'

/** Words are cut to this length, so that `scheduler` matches `schedules`. */
const STEM_LENGTH = 6
/** A word in a test's path counts as this many in its text. */
const PATH_WEIGHT = 5

const stemsOf = (text: string): string[] =>
  (text.match(/[A-Z]?[a-z]{4,}/g) ?? []).map((word) => word.slice(0, STEM_LENGTH).toLowerCase())

/** Scores each test, as TF-IDF does, by the words in the paths and the head comments of the changed files. */
export function relevanceTo(changed: readonly SourceFile[], tests: readonly SourceFile[]): Map<string, number> {
  const wanted = new Set(changed.flatMap(({ path, text }) => stemsOf(`${path} ${text.split('\n\n', 1)[0]}`)))
  const found = tests.map(({ path, text }) => {
    const stems = stemsOf(`${path} `.repeat(PATH_WEIGHT) + text).filter((stem) => wanted.has(stem))
    return Map.groupBy(stems, (stem) => stem)
  })
  const testsWith = Map.groupBy(
    found.flatMap((stems) => [...stems.keys()]),
    (stem) => stem,
  )
  return new Map(
    tests.map(({ path, text }, at) => {
      let score = 0
      for (const [stem, { length }] of found[at]!) {
        score += Math.log(1 + length) * Math.log(tests.length / testsWith.get(stem)!.length)
      }
      return [path, score / Math.log(path.length + text.length)]
    }),
  )
}
