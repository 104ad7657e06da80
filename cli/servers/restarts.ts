// The one place that restarts a node. Nothing is stopped before its start has been checked, and if the start fails all
// the same, the node gets back the files and the release that it ran with.

import { CommandFailure, ExitCode } from '../failure.ts'
import { MASTER_KEY } from '../init/master-keys.ts'
import type { Job } from './job.ts'
import { CURRENT, digestIn, PREVIOUS, TO_NEXT, TO_PREVIOUS, versionIn } from './release-directories.ts'
import { type Fallback, NodeExit, type Service } from './service.ts'
import { checkStart } from './start-check.ts'

/** The files with which each node has passed the check. A job checks all nodes before it stops the first. */
const checkedFiles = new WeakMap<Service, string>()

/** The master keys have an order of their own, and stay as they are. */
const newFilesOf = ({ wanted }: Service) => new Map([...wanted].filter(([name]) => name !== MASTER_KEY))

/** Rejects with CommandFailure if the node would not start with the folder's files. */
export async function checkRestart(job: Job, service: Service): Promise<void> {
  const files = newFilesOf(service)
  if (checkedFiles.get(service) === JSON.stringify([...files])) return
  job.note(`Checking ${service}.`)
  const obstacle = await checkStart(service, files)
  if (obstacle !== null) job.directory.warnings.add(`the start of ${service} could not be checked, because ${obstacle}`)
  checkedFiles.set(service, JSON.stringify([...files]))
}

/** Starts the node with the folder's files and the staged release. `awaitStart` has to follow. */
export async function restart(job: Job, service: Service): Promise<void> {
  const files = newFilesOf(service)
  if (service.isRunning) await checkRestart(job, service)
  const fallback = await fallbackOf(service, files)
  job.note(`${service.isRunning ? 'Restarting' : 'Starting'} ${service}.`)
  await service.stopAndStart(files, service.hasStagedRelease ? TO_NEXT : null, fallback)
}

/**
 * Waits as `Job.until` does for the sign that the node serves, and goes back if its start has failed. It has also
 * failed if one of the nodes `needed` exits.
 */
export async function awaitStart(
  job: Job,
  service: Service,
  goal: string,
  attempt: () => Promise<string | null>,
  needed: readonly Service[] = [],
) {
  try {
    await job.until(goal, attempt, [...new Set([service, ...needed])])
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== ExitCode.FAILED) throw error
    const restored = await goBack(job, service)
    if (restored === null) throw error
    const log = error instanceof NodeExit ? error.hint : restored.log
    const outcome = await job.until(goal, attempt, [service]).then(
      () => `${service} runs again with ${restored.what}.`,
      (again: unknown) => {
        if (!(again instanceof CommandFailure)) throw again
        return `${service} has ${restored.what} again, but: ${again.message}`
      },
    )
    throw new CommandFailure(error.message, ExitCode.FAILED, `${log}\n${outcome}`)
  }
  await service.dropFallback()
}

/** The fallback of a restart that was never seen to succeed is older, and therefore takes precedence. */
async function fallbackOf(service: Service, files: ReadonlyMap<string, string>): Promise<Fallback | undefined> {
  const { held, fallback: older, hasStagedRelease } = service
  if (older === undefined && !(service.isRunning && service.hasData)) return undefined
  const replaced = [...held].filter(([name, text]) => files.has(name) && files.get(name) !== text)
  if (replaced.length === 0 && !hasStagedRelease) return older
  const [nowS, digest = ''] = (await service.run(`date +%s; echo "${digestIn(CURRENT)}"`)).split('\n')
  return {
    sinceS: Number(nowS),
    ...(hasStagedRelease && { digest }),
    ...older,
    files: { ...Object.fromEntries(replaced), ...older?.files },
  }
}

/** Resolves to what was put back and to the log of the failed start, or to null if the node was left as it is. */
async function goBack(job: Job, service: Service): Promise<{ what: string; log: string } | null> {
  const { fallback } = service
  // A node that has served may have stored records that need its new settings or release, such as in a new directory.
  if (fallback === undefined || (await service.hasServed())) return null
  const printed = await service.run(`echo "${versionIn(PREVIOUS)}"; echo "${digestIn(PREVIOUS)}"`)
  const [version = '', digest] = printed.split('\n')
  const takesRelease = digest === fallback.digest && version !== ''
  const files = new Map(Object.entries(fallback.files))
  if (fallback.digest !== undefined && !takesRelease) {
    job.directory.warnings.add(`${service} keeps the new release, because the earlier one is gone`)
  }
  const parts = [...(takesRelease ? [`release ${version}`] : []), ...files.keys()]
  if (parts.length === 0) return null
  const what = `the earlier ${parts.join(', ')}`
  const log = await service.log()
  job.note(`Starting ${service} with ${what}.`)
  await service.stopAndStart(files, takesRelease ? TO_PREVIOUS : null, undefined)
  return { what, log }
}
