// Orders what `npm test -- --changed` has selected, so that its budget of time goes to the most relevant tests, and
// reports what the budget has left out.

import { posix } from 'node:path'
import { SEED_COUNTS } from './areas.ts'
import { isSlow, type Selection } from './selection.ts'

/** Test files that run in one process, or a campaign as areas.ts names it. */
export type Job = { readonly name: string; readonly files: readonly string[] } | { readonly campaign: string }

export const DEFAULT_BUDGET_SECONDS = 300
/** A process that has started runs all its files, so this bounds how far a run exceeds its budget. */
const MAX_FILES_OF_PROCESS = 10

/**
 * The nearest files keep their order, except that a quick one joins an earlier process that it can share. The near slow
 * files and the campaigns alternate, so that neither can use up the budget alone.
 */
export function inOrder(selection: Selection, sharedFolderOf: (file: string) => string | undefined): Job[] {
  const jobsOf = (files: readonly string[]): Job[] => {
    const jobs: { name: string; files: string[] }[] = []
    for (const file of files) {
      const name = isSlow(file) ? file : (sharedFolderOf(file) ?? file)
      const shared = jobs.find((job) => job.name === name && job.files.length < MAX_FILES_OF_PROCESS)
      if (shared === undefined) jobs.push({ name, files: [file] })
      else shared.files.push(file)
    }
    return jobs
  }
  const quick = (files: readonly string[]) => jobsOf(files.filter((file) => !isSlow(file)))
  const slow = (files: readonly string[]) => jobsOf(files.filter(isSlow))
  const { nearest, near, others } = selection
  const campaigns = selection.campaigns.map((campaign) => ({ campaign }))
  return [
    ...jobsOf(nearest),
    ...[...quick(near), ...alternate(slow(near), campaigns)],
    ...[...quick(others), ...slow(others)],
  ]
}

function alternate(left: readonly Job[], right: readonly Job[]): Job[] {
  const length = Math.max(left.length, right.length)
  return Array.from({ length }, (_, index) => [left[index] ?? [], right[index] ?? []].flat()).flat()
}

/** Starts the jobs in order while `mayStart` holds, and lets the started ones end. Returns the others. */
export async function runWhile(
  mayStart: () => boolean,
  jobs: readonly Job[],
  concurrency: number,
  run: (job: Job) => Promise<void>,
): Promise<Job[]> {
  const waiting = [...jobs]
  const work = async (): Promise<void> => {
    while (waiting.length > 0 && mayStart()) await run(waiting.shift()!)
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  return waiting
}

/** The script and its arguments that run a campaign's seeds from the first one on. */
export function argumentsOf(campaign: string, firstSeed: string) {
  const [kind = '', only] = campaign.split(' ')
  const seeds = SEED_COUNTS[kind]!
  const args = ['test/sim/crash.ts', '--kind', kind, '--from', firstSeed, '--seeds', String(seeds)]
  return { seeds, args: only === undefined ? args : [...args, '--only', only] }
}

/** The commands that run these jobs. A folder stands for its files if all of them are among the jobs. */
export function commandsFor(jobs: readonly Job[], allTests: readonly string[], firstSeed: string): string[] {
  const files = new Set(jobs.flatMap((job) => ('files' in job ? job.files : [])))
  const isWhole = (folder: string) => allTests.every((test) => !test.startsWith(`${folder}/`) || files.has(test))
  const widest = (path: string): string => {
    const folder = posix.dirname(path)
    return folder !== '.' && isWhole(folder) ? widest(folder) : path
  }
  const places = [...new Set([...files].map(widest))].sort()
  const campaigns = jobs.flatMap((job) => ('campaign' in job ? [argumentsOf(job.campaign, firstSeed).args] : []))
  return [
    ...(places.length > 0 ? [`npm test -- ${places.join(' ')}`] : []),
    ...campaigns.map((args) => `node --conditions=milena-source ${args.join(' ')}`),
  ]
}
