// Launches `milena serve` or `milena cluster` in a real process, which is killed when the test's process exits.

import { join } from 'node:path'
import { milenaCommand } from '../clients/built.ts'
import { Child, type ChildOptions } from './child.ts'

export const READY_LINE = /^milena \S+ serves (\S*?:(\d+))[ ,].* ready in /

export interface LaunchOptions extends ChildOptions {
  /** The Node executable; the test's own by default. */
  readonly node?: string
  /** Node's arguments that run the milena command; this checkout's build by default. */
  readonly command?: readonly string[]
}

export class MilenaProcess extends Child {
  constructor(words: readonly string[], options: LaunchOptions = {}) {
    const { node = process.execPath, command = milenaCommand(join(import.meta.dirname, '..', '..')) } = options
    super(node, [...command, ...words], options)
  }

  /** Resolves to the ready line and its first address. Rejects with the output if the process ends before that. */
  async ready(limitMs?: number): Promise<{ readyLine: string; address: string; port: number }> {
    const match = await this.printed(READY_LINE, limitMs)
    return { readyLine: match.input, address: match[1]!, port: Number(match[2]) }
  }
}
