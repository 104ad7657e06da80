// Finds out whether the standard output is a pipe that leads straight into `milena produce`. Then `milena consume`
// writes whole records, so that the pipe loses nothing. Only Linux shows who reads a pipe.

import { existsSync, fstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import { plainWords } from '../routing.ts'

export function pipeReader(): 'produce' | 'other' | 'unknown' {
  const stats = fstatSync(1)
  if (!stats.isFIFO() && !stats.isSocket()) return 'other'
  if (process.platform !== 'linux' || !existsSync('/proc/self/fd/1')) return 'unknown'
  const pipe = readlinkSync('/proc/self/fd/1')
  const ids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  return ids.some((id) => isProduceCommand(commandReading(id, pipe))) ? 'produce' : 'other'
}

/** The command line of the process, if the pipe is its standard input. */
function commandReading(processId: string, pipe: string): string[] {
  try {
    if (readlinkSync(`/proc/${processId}/fd/0`) !== pipe) return []
    // npm replaces its command line by a title, with spaces between the words.
    const text = readFileSync(`/proc/${processId}/cmdline`, 'utf8')
    return text.split(text.startsWith('npm ') ? /[ \0]/ : '\0')
  } catch {
    return [] // The process has ended, or belongs to another user.
  }
}

function isProduceCommand(words: readonly string[]): boolean {
  const start = words.findIndex((word) => /^milena(\.m?js)?$/.test(basename(word)))
  const own = words.slice(start + 1)
  // With these options the user has said how plain lines are to be read.
  const wantsLines = own.some((word) => /^(--raw|--whole|--key-separator|-K)/.test(word))
  return start !== -1 && plainWords(own)[0] === 'produce' && !wantsLines
}
