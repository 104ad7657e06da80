// Turns the text of a job's body into JSON, and refuses text that was meant as JSON and is not.

import { isBrokenJson } from '../../protocol/broken-json.ts'
import { CommandFailure } from '../failure.ts'

const CONTAINER_START = /^\s*[[{]/

/** The parser's complaint, or null if the text is JSON. */
function mistakeIn(text: string): string | null {
  try {
    JSON.parse(text)
    return null
  } catch (error) {
    if (error instanceof SyntaxError) return error.message.replace(/, .* is not valid JSON$| \(line 1 .*/s, '')
    throw error
  }
}

/** The JSON of a body: valid JSON as it is, and other text as a string. Throws CommandFailure. */
export function bodyJson(place: string, text: string, isText = false): string {
  if (isText) return JSON.stringify(text)
  const mistake = mistakeIn(text)
  if (mistake === null) return text
  if (!isBrokenJson(text)) return JSON.stringify(text)
  throw new CommandFailure(`${place} is not valid JSON (${mistake}); correct it, or send it as a string with --text`)
}

/**
 * Returns a check for the lines of one input, in their order, which throws as `bodyJson` does. Other text among objects
 * may be a title or the rest of a broken line, and gets a warning.
 */
export function jsonLineCheck(onWarning?: (text: string) => void): (number: number, text: string) => void {
  let hasContainer = false
  let firstText = 0
  return (number, text) => {
    const wasMixed = hasContainer && firstText > 0
    if (bodyJson(`line ${number}`, text) !== text) firstText ||= number
    else hasContainer ||= CONTAINER_START.test(text)
    if (wasMixed || !hasContainer || firstText === 0) return
    onWarning?.(`line ${firstText} is not JSON, unlike others; it and any further such line are sent as strings`)
  }
}
