// Sizes the heap and the memory budgets from the container's limit, so that the broker slows its clients down before
// the kernel kills it. docs/reference/limits.md lists the budgets.

import { availableParallelism } from 'node:os'
import { dirname } from 'node:path'
import { CORES_DIRECTORY, coreCount, coresFault, MAX_CORES } from '../../broker/config/cores.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles } from './container-files.ts'
import { mayBeVoter } from './first-voters.ts'
import type { Settings } from './settings.ts'

const MIB = 1024 * 1024
/** The limit for which the broker's defaults are made. */
const FULL_SIZE = 2048 * MIB
/** Below this, the buffers whose size is fixed can exceed the limit under load. */
const ADVISED_SIZE = 512 * MIB
/** The defaults that shrink in proportion below FULL_SIZE. */
const BUDGETS = {
  'queued.max.request.bytes': 256 * MIB,
  'milena.queued.max.response.bytes': 256 * MIB,
  'log.cleaner.dedupe.buffer.size': 128 * MIB,
  'milena.queues.max.deduplication.ids': 8_000_000,
}
/** At FULL_SIZE this leaves 1,280 MiB for the buffers and for Node itself. */
const HEAP_SHARE = 3 / 8
/** For a voter's etcd member, which takes about 35 MB while it is idle. */
const MEMBER_SIZE = 64 * MIB
const MIN_SIZE = 128 * MIB
/** cgroup v1 shows a number near 2^63 if there is no limit. */
const NO_LIMIT = 2 ** 60
const CORES = 'milena.cores'
const UNITS = ['', 'k', 'm', 'g', 't']

/** Returns the options for Node. */
export function fitMemory(settings: Settings, files: ContainerFiles): string[] {
  const limit = givenLimit(settings) ?? cgroupLimit(files)
  if (limit === null) return []
  const described = `the memory limit of ${Math.floor(limit / MIB)} MiB`
  if (limit < MIN_SIZE) throw new UsageError(`${described} is too low; allow at least ${ADVISED_SIZE / MIB} MiB`)
  if (limit < ADVISED_SIZE)
    settings.warn(`${described} is enough only for light loads; allow ${ADVISED_SIZE / MIB} MiB`)
  const cores = fitCores(settings, files, limit)
  const usable = limit - (mayBeVoter(settings) ? MEMBER_SIZE : 0)
  if (usable < FULL_SIZE) {
    for (const [name, size] of Object.entries(BUDGETS)) settings.fill(name, Math.floor(size * (usable / FULL_SIZE)))
  }
  if (/--max[-_]old[-_]space[-_]size/.test(settings.variable('NODE_OPTIONS') ?? '')) return []
  const heapMb = Math.floor((usable * HEAP_SHARE) / cores / MIB)
  settings.info(`${described} allows a heap of ${heapMb} MiB${cores > 1 ? ` for each of ${cores} cores` : ''}`)
  return [`--max-old-space-size=${heapMb}`]
}

/** The number of brokers that will run, with those of leaving cores. Each of them inherits the heap's limit. */
function fitCores(settings: Settings, files: ContainerFiles, limit: number): number {
  const text = settings.get(CORES)?.trim() ?? '1'
  // The broker reports a mistake.
  if (coresFault(text) !== null) return 1
  const most = Math.max(1, Math.floor(limit / ADVISED_SIZE))
  const wanted = coreCount(text, availableParallelism)
  if (wanted > most) {
    const advice = `allow ${ADVISED_SIZE / MIB} MiB for each, or lower ${CORES}`
    const problem = `a memory limit of ${Math.floor(limit / MIB)} MiB is too low for ${wanted} cores; ${advice}`
    if (limit / wanted < MIN_SIZE) throw new UsageError(problem)
    settings.warn(problem)
  }
  const logDirs = settings.list(settings.get('log.dirs') === undefined ? 'log.dir' : 'log.dirs')
  const isOnDisk = (core: number) => logDirs.some((path) => files.exists(`${path}/${CORES_DIRECTORY}/${core}`))
  return Array.from({ length: MAX_CORES }, (_, core) => core).filter((core) => core < wanted || isOnDisk(core)).length
}

function givenLimit(settings: Settings): number | null {
  const text = settings.variable('MILENA_MEMORY_LIMIT')
  if (text === undefined) return null
  const [, count, unit = ''] = /^(\d{1,15})(?:([kmgt])i?)?b?$/.exec(text.trim().toLowerCase()) ?? []
  if (count === undefined) throw new UsageError('MILENA_MEMORY_LIMIT: write a size in bytes, or as 512m or 2g')
  return Number(count) * 1024 ** UNITS.indexOf(unit)
}

/**
 * The least limit of this process's cgroup and its ancestors. A container often sees its own cgroup at the top of
 * /sys/fs/cgroup while /proc/self/cgroup names the host's path for it, so files that do not exist are skipped.
 */
function cgroupLimit(files: ContainerFiles): number | null {
  const limits = files.kernelLines('/proc/self/cgroup').flatMap((line) => {
    const [, controllers, path = '/'] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? []
    const isV1 = controllers?.split(',').includes('memory')
    if (!isV1 && controllers !== '') return []
    const [top, name] = isV1 ? ['/sys/fs/cgroup/memory', 'memory.limit_in_bytes'] : ['/sys/fs/cgroup', 'memory.max']
    return withAncestors(path).flatMap((group) => files.kernelLines(`${top}${group}/${name}`).map(Number))
  })
  // Without a limit, cgroup v2 shows the word "max", which is no number.
  const least = Math.min(...limits.filter((limit) => limit > 0))
  return least < NO_LIMIT ? least : null
}

const withAncestors = (path: string): string[] => (path === '/' ? [path] : [path, ...withAncestors(dirname(path))])
