// The builds that the release checks compare: the releases, made from the git history, and this checkout.

import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { buildScriptOf } from '../clients/built.ts'
import { cacheDir } from '../clients/cache.ts'
import { run } from '../clients/harness.ts'
import type { Child } from '../harness/child.ts'
import { MilenaProcess } from '../harness/milena-process.ts'

/**
 * Programs written against these commits keep working, and their data opens. A new release becomes `latest`. Its
 * predecessor then gets an ordinal name, also in .ci/release and in its scenario in test/deploy/servers.
 */
export const RELEASES = {
  first: 'b6b70f591475dc25128cc93b090db89faeaf1331',
  second: '898b9a1e308ed229322b30f420336f248c915e85',
  third: 'e62d87cf52d6ae53ee9f6379a37ea26b2521b542',
  fourth: '76336c245c74d31978df4476cc407e4a28598314',
  fifth: '22333f4b95a4e305ede3dc7cad03c2728c4bda94',
  sixth: '7ec110cd80375a8823a6f01559c84dafa9f3e75a',
  seventh: 'c0f2fb89c40675f224ca71093b780c2075bab0ba',
  latest: '4d3c46aa49d77dde8a986f0e19db352886fc6176',
}

type Release = keyof typeof RELEASES
const NAMES = Object.keys(RELEASES) as Release[]

/** The options of `parseArgs` for the flags that `flaggedRelease` reads. */
export const RELEASE_FLAGS = Object.fromEntries(NAMES.map((name) => [name, { type: 'boolean' } as const]))

/** Checks name a release by its number, such as 7 for 0.7, so that they keep their meaning after the next release. */
export const numberOf = (release: Release): number => NAMES.indexOf(release) + 1

export const CURRENT = join(import.meta.dirname, '..', '..')

/** Resolves to a checkout of the release in the cache, built as `npm start` builds it. */
export async function buildRelease(release: Release): Promise<string> {
  const commit = RELEASES[release]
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

/** The releases that a check covers, by name: the first and the latest, or those on its command line. */
export async function buildChosenReleases(): Promise<[name: Release, checkout: string][]> {
  const names = process.argv.length > 2 ? process.argv.slice(2) : ['first', 'latest']
  const unknown = names.find((name) => !Object.hasOwn(RELEASES, name))
  if (unknown !== undefined) throw new Error(`no release is named ${unknown}; choose from ${NAMES}`)
  return await Promise.all((names as Release[]).map(async (name) => [name, await buildRelease(name)]))
}

/** The release that a flag such as --third names; the latest without such a flag. */
export function flaggedRelease(): Release {
  return NAMES.find((name) => process.argv.includes(`--${name}`)) ?? 'latest'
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
