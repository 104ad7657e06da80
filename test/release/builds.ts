// The two builds that the release checks compare: the last release, made from the git history, and this checkout.

import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { Child, run, until } from '../clients/harness.ts'

/** Release 0.1.0. Programs written against it keep working, and its data directories open. */
export const RELEASED_COMMIT = 'b6b70f591475dc25128cc93b090db89faeaf1331'

export const CURRENT = join(import.meta.dirname, '..', '..')

/** Resolves to a checkout of the release within `folder`, built as `npm start` builds it. */
export async function buildRelease(folder: string): Promise<string> {
  const checkout = join(folder, 'release')
  const archive = join(folder, 'release.tar')
  await run('git', ['archive', '--output', archive, RELEASED_COMMIT], { cwd: CURRENT }).catch((cause: Error) => {
    throw new Error(`the released commit is needed; in a shallow clone run git fetch --unshallow\n${cause.message}`)
  })
  mkdirSync(checkout)
  await run('tar', ['-xf', archive, '-C', checkout])
  const lockFile = (of: string) => readFileSync(join(of, 'package-lock.json'), 'utf8')
  if (lockFile(checkout) === lockFile(CURRENT))
    symlinkSync(join(CURRENT, 'node_modules'), join(checkout, 'node_modules'))
  else await run('npm', ['ci', '--ignore-scripts', '--prefer-offline'], { cwd: checkout, timeoutMs: 600_000 })
  await build(checkout)
  return checkout
}

export async function build(checkout: string): Promise<void> {
  await run(process.execPath, [join(checkout, 'cli', 'build.mjs'), '--package'])
}

export const commandOf = (checkout: string) => join(checkout, 'dist', 'cli', 'milena.js')

export interface Running {
  readonly child: Child
  readonly readyLine: string
  readonly port: number
}

/** Runs `milena serve`, and resolves when it has printed its ready line. */
export async function serve(checkout: string, args: readonly string[], cwd: string): Promise<Running> {
  const child = new Child(process.execPath, [commandOf(checkout), 'serve', ...args], { cwd })
  const find = () => child.lines.find((line) => /^milena \S+ serves /.test(line))
  await until('the ready line', () => find() !== undefined || !child.running)
  const readyLine = find()
  if (readyLine === undefined) throw new Error(`exit code ${await child.exited()}:\n${child.lines.join('\n')}`)
  return { child, readyLine, port: Number(/:(\d+) \(/.exec(readyLine)?.[1]) }
}

/** Resolves to the exit code. */
export function stop({ child }: Running, signal: NodeJS.Signals = 'SIGTERM'): Promise<number> {
  child.kill(signal)
  return child.exited()
}
