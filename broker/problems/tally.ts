// Joins the findings that are one problem, within the limit on problems.

import { keyPart } from '../../host/memory/text-key.ts'
import type { Finding } from './condition.ts'

/** For each condition, on a node and in the cluster's list. */
export const MAX_PROBLEMS = 1000
/** A problem counts once more for each so many characters of its subject, which can be a group of a very long name. */
const ORDINARY_LENGTH = 256

/** The subject's id is last, because only a group's name can hold any character. */
export const keyOf = ({ name, subject, topic = '', part = '' }: Finding): string =>
  `${name}\0${subject.type}\0${topic}\0${part}\0${keyPart(subject.id)}`

function added<One extends Finding>(known: One, next: One): One {
  const older = (next.forMs ?? 0) > (known.forMs ?? 0) ? next : known
  return { ...older, count: (known.count ?? 0) + (next.count ?? 0) }
}

export class Tally<One extends Finding> {
  /** The conditions of which findings were left out. */
  readonly overflowed = new Set<string>()
  readonly #join: (known: One, next: One) => One
  readonly #byKey = new Map<string, One>()
  readonly #countsByName = new Map<string, number>()

  constructor(join: (known: One, next: One) => One = added) {
    this.#join = join
  }

  add(finding: One): void {
    const key = keyOf(finding)
    const known = this.#byKey.get(key)
    const count = this.#countsByName.get(finding.name) ?? 0
    if (known !== undefined) this.#byKey.set(key, this.#join(known, finding))
    else if (count >= MAX_PROBLEMS) this.overflowed.add(finding.name)
    else {
      this.#byKey.set(key, finding)
      this.#countsByName.set(finding.name, count + 1 + Math.floor(finding.subject.id.length / ORDINARY_LENGTH))
    }
  }

  values(): Iterable<One> {
    return this.#byKey.values()
  }
}
