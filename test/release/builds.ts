// The builds that the release checks compare: the releases, made from the git history, and this checkout.

import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { buildScriptOf } from '../clients/built.ts'
import { cacheDir } from '../clients/cache.ts'
import { run } from '../clients/harness.ts'
import type { Child } from '../harness/child.ts'
import { MilenaProcess } from '../harness/milena-process.ts'

/**
 * The data of each release opens. The checks build only `latest`; the others are built to add a fixture to them.
 * A new release becomes `latest`, and its predecessor gets its version as a name.
 */
export const RELEASES = {
  '0.1': 'b6b70f591475dc25128cc93b090db89faeaf1331',
  '0.2': '898b9a1e308ed229322b30f420336f248c915e85',
  '0.3': 'e62d87cf52d6ae53ee9f6379a37ea26b2521b542',
  '0.4': '76336c245c74d31978df4476cc407e4a28598314',
  '0.5': '22333f4b95a4e305ede3dc7cad03c2728c4bda94',
  '0.6': '7ec110cd80375a8823a6f01559c84dafa9f3e75a',
  '0.7': 'c0f2fb89c40675f224ca71093b780c2075bab0ba',
  latest: '4d3c46aa49d77dde8a986f0e19db352886fc6176',
}

export const CURRENT = join(import.meta.dirname, '..', '..')

/** Resolves to a checkout of the release in the cache, built as `npm start` builds it. */
export async function buildRelease(release: keyof typeof RELEASES): Promise<string> {
  const commit = RELEASES[release]
  if (commit === undefined) throw new Error(`no release is named ${release}; choose from ${Object.keys(RELEASES)}`)
  const checkout = join(cacheDir(), `release-${commit}`)
  if (existsSync(checkout)) return checkout
  mkdirSync(cacheDir(), { recursive: true })
  const draft = mkdtempSync(`${checkout}-`)
  try {
    const archive = join(draft, 'release.tar')
    await run('git', ['archive', '--output', archive, commit], { cwd: CURRENT }).catch((cause: Error) => {
      throw new Error(`the released commit is needed; in a shallow clone run git fetch --unshallow\n${cause.message}`)
    })
    await run('tar', ['-xf', archive, '-C', draft])
    rmSync(archive)
    await run('npm', ['ci', '--ignore-scripts', '--prefer-offline'], { cwd: draft, timeoutMs: 600_000 })
    await build(draft)
    // Another check may have built the same release meanwhile.
    if (!existsSync(checkout)) renameSync(draft, checkout)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return checkout
}

export async function build(checkout: string): Promise<void> {
  await run(process.execPath, [buildScriptOf(checkout), '--package'])
}

export const commandOf = (checkout: string) => join(checkout, 'dist', 'cli', 'milena.js')

export interface Running {
  readonly child: Child
  readonly readyLine: string
  readonly port: number
}

/** Runs `milena serve`, and resolves when it has printed its ready line. */
export async function serve(checkout: string, args: readonly string[], cwd: string): Promise<Running> {
  const child = new MilenaProcess(['serve', ...args], { command: [commandOf(checkout)], cwd })
  return { child, ...(await child.ready()) }
}

/** Resolves to the exit code. */
export function stop({ child }: Running, signal: NodeJS.Signals = 'SIGTERM'): Promise<number> {
  return child.stop(signal)
}
