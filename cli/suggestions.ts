// Filters Commander's suggestions. It goes by edit distance alone, so it would answer `queues nack` with `ack`, and
// `--no-force` with `--force`.

import { correctedName } from '../broker/config/nearest-name.ts'

const SUGGESTION = /(unknown (?:command|option) '(.*)')\n\(Did you mean (?:one of )?(.*)\?\)/

/** Commander's error, with a suggestion only if that corrects a typo. */
export function withSafeSuggestion(message: string): string {
  return message.replace(SUGGESTION, (_, error: string, written: string, suggested: string) => {
    const meant = correctedName(written, suggested.split(', '))
    return meant === undefined ? error : `${error}\n(Did you mean ${meant}?)`
  })
}
