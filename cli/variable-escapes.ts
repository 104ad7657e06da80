// Backslashes in the value of a KAFKA_* variable. Kafka's images copy the value into server.properties, so the escapes
// of that syntax apply, and a backslash that begins no escape is lost. Nobody writes `\w` to get `w`, so a value with
// such a backslash is taken as it is, unless a doubled backslash shows that it was written for Kafka's images.
// Real line breaks always stay, although they would end the value in Kafka's file.

import { parseEntries } from '../storage/java-properties.ts'

export interface VariableValue {
  readonly value: string
  /** Present if the other reading may have been meant. It quotes nothing, because the value may be a secret. */
  readonly warning?: string
}

const ESCAPE = /\\(?:u[\da-fA-F]{4}|.?)/gs
/** In a password or a path, `\t` and `\n` are far more likely to be two characters than a tab or a line feed. */
const PASSWORD_OR_PATH = /\.(password|secret|location|dirs?|file)$/

export function readVariableValue(property: string, written: string): VariableValue {
  const joined = written.replace(/\\\\|\\(?:\r\n?|\n)[ \t\f]*/g, (found) => (found === '\\\\' ? found : ''))
  const escapes: string[] = joined.match(ESCAPE) ?? []
  if (escapes.length === 0) return { value: joined }

  const hasBareQuote = joined.replace(ESCAPE, '').includes('"')
  const isIntended = (one: string): boolean => {
    if (one === '\\"') return !hasBareQuote
    return /^\\[tnrf]$/.test(one) ? !PASSWORD_OR_PATH.test(property) : /^\\([\\ =:#!]|u.{4})$/.test(one)
  }
  const isForImage = !escapes.includes('\\u') && (escapes.includes('\\\\') || escapes.every(isIntended))
  if (!isForImage) {
    const advice = 'write it twice to get it there too, or leave it out'
    return {
      value: joined,
      warning: `has a single backslash, which is kept; Kafka's images would not keep it, so ${advice}`,
    }
  }
  const value = joined.replace(ESCAPE, (one) => parseEntries(`key=${one}`)[0]!.value)
  if (value.includes('-----BEGIN ')) return { value }
  return {
    value,
    warning: "has backslashes, which are read as escapes, as in Kafka's images: \\\\ stands for one backslash",
  }
}
