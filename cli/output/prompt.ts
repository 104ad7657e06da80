// Questions to the person at the terminal. They are shown on the standard error.

import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { CommandFailure, ExitCode } from '../failure.ts'
import { escapeControls } from './escape.ts'

/** Ctrl-C and Ctrl-D end the command. A secret is not echoed. */
export function ask(question: string, { isSecret = false } = {}): Promise<string> {
  const prompt = `${escapeControls(question)} `
  const output = isSecret ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr
  const terminal = createInterface({ input: process.stdin, output, terminal: true })
  if (isSecret) process.stderr.write(prompt)
  return new Promise((resolve, reject) => {
    let answer: string | null = null
    terminal.on('close', () => {
      if (isSecret || answer === null) process.stderr.write('\n')
      if (answer === null) reject(new CommandFailure('cancelled; nothing was changed', ExitCode.INTERRUPTED))
      else resolve(answer)
    })
    terminal.question(prompt, (text) => {
      answer = text
      terminal.close()
    })
  })
}
