// A new password, which is typed, piped in or read from a file. It is never an argument, which other users can see.

import { type Command, Option } from 'commander'
import { decodeBytes } from '../../host/config-file.ts'
import { UsageError } from '../arguments.ts'
import { CommandFailure } from '../failure.ts'
import { ask } from '../output/prompt.ts'
import { readSmallFile } from '../text-file.ts'

const MAX_PASSWORD_SIZE = 4096

export interface PasswordSource {
  readonly passwordFile?: string
  readonly password?: unknown
}

/** `--password` takes a value only so that `refusePasswordArgument` can give a reason. */
export const withPasswordSource = (command: Command): Command =>
  command
    .option('--password-file <file>', 'Read the password from this file')
    .addOption(new Option('--password [-]').hideHelp())

export function refusePasswordArgument({ password }: PasswordSource): void {
  if (typeof password !== 'string' || password === '-') return
  throw new UsageError('other users can see a password on the command line; type it, pipe it, or use --password-file')
}

export async function readPassword(name: string, { passwordFile = '-' }: PasswordSource): Promise<string> {
  if (passwordFile === '-' && process.stdin.isTTY) {
    const typed = await ask(`Password for ${name}:`, { isSecret: true })
    if (typed !== (await ask('Again:', { isSecret: true }))) throw new CommandFailure('the passwords differ')
    return typed
  }
  const bytes = passwordFile === '-' ? await readInput() : readSmallFile(passwordFile)
  if (bytes.length > MAX_PASSWORD_SIZE) throw new UsageError(`a password has at most ${MAX_PASSWORD_SIZE} bytes`)
  const password = decodeBytes(bytes).replace(/[\r\n]+$/, '')
  if (password === '') throw new UsageError('no password: pipe one in, or give --password-file')
  if (/[\r\n\0\ufffd]/.test(password)) throw new UsageError('a password is one line of UTF-8 text')
  return password
}

/** Stops after the limit, so that endless input ends too. */
async function readInput(): Promise<Buffer> {
  let bytes = Buffer.alloc(0)
  for await (const chunk of process.stdin) {
    bytes = Buffer.concat([bytes, chunk])
    if (bytes.length > MAX_PASSWORD_SIZE) break
  }
  return bytes
}
