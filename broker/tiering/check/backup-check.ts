// The backup coordinator's check of the newest restore point. One scan sees that every object is there, and a slower
// one reads every byte. Both keep their place in the catalog, so a new backup coordinator goes on with them.
//
// A bucket rarely loses one object alone. So after a loss the backup is sound only when a whole scan has found no
// other.

import type { BackupStatus } from '../../../protocol/backups.ts'
import { CONSTANTS } from '../../config/constants.ts'
import { ANY_REVISION, catalogKind, put } from '../../coordinator/catalog/entries.ts'
import { LeaderTask } from '../../coordinator/catalog/leader-task.ts'
import type { TieringContext } from '../context.ts'
import { renewalMs } from '../ownership.ts'
import type { SnapshotStore } from '../points/snapshot-store.ts'
import { describeLosses, knownLosses, LOSSES, Losses } from './losses.ts'
import { type CheckedBackupCoordinator, NewestPoint } from './newest-point.ts'
import { DEPTHS, type Place } from './point-parts.ts'
import { knownUnreadable } from './unreadable.ts'

const RETRY = { firstMs: 1000, maxMs: 60_000 }
const RECORD_MS = 60_000
/** Operators' verifications can report faults faster than they are examined. The scan finds the others. */
const MAX_SUSPECTS = 100

/** A verification has found a fault there, or has failed to read from there on. */
export type Suspect = Place & { readonly hasFailed?: true }

type ScanName = 'sizes' | 'contents'

interface Progress {
  /** On the wall clock. */
  readonly endedMs: number | null
  /** The `foundCount` of the losses when the last whole scan began. */
  readonly clearedCount: number
  /** null between two scans. */
  readonly running: (Place & { readonly foundCount: number }) | null
}

const SCANS = catalogKind<Progress>(LOSSES.name)

const progressOf = ({ catalog }: TieringContext, name: ScanName): Progress =>
  catalog.get(SCANS, name)?.value ?? { endedMs: null, clearedCount: 0, running: null }

const isInDoubt = (context: TieringContext): boolean =>
  progressOf(context, 'sizes').clearedCount < knownLosses(context).foundCount

/** Works on any node, because it reads only the catalog. */
export function checkStatus(context: TieringContext): Pick<BackupStatus, 'damage' | 'isUnreadable' | 'checkedMs'> {
  const checkedMs = progressOf(context, 'sizes').endedMs ?? undefined
  const unreadable = knownUnreadable(context)
  if (unreadable) return { damage: `the backup cannot be read (${unreadable.message})`, isUnreadable: true, checkedMs }
  const pending = isInDoubt(context) ? 'the bucket has lost an object, and the others are being checked' : undefined
  return { damage: describeLosses(context) ?? pending, checkedMs }
}

export class BackupCheck {
  readonly #context: TieringContext
  readonly #newest: NewestPoint
  readonly #losses: Losses
  readonly #tasks: readonly LeaderTask[]
  /** On the wall clock. The first scans begin one interval later. */
  readonly #startedMs: number
  #suspects: readonly Suspect[] = []

  constructor(
    context: TieringContext,
    snapshots: SnapshotStore,
    backupCoordinator: CheckedBackupCoordinator,
    log: (error: unknown) => void,
  ) {
    this.#context = context
    this.#newest = new NewestPoint(context, snapshots, backupCoordinator)
    this.#losses = new Losses(context, this.#newest)
    this.#startedMs = context.host.clock.now()
    this.#tasks = (['repair', 'sizes', 'contents'] as const).map((work, index) => {
      const step = async (): Promise<number> => {
        if (backupCoordinator.newest !== null)
          await (work === 'repair' ? this.#repair() : this.#scan(work, this.#tasks[index]!))
        return renewalMs(context.config)
      }
      // A change of backup coordinator fails one step.
      return new LeaderTask(context, {
        job: 'checking the backup',
        retry: RETRY,
        logFromMs: 2 * RETRY.firstMs,
        step,
        log,
      })
    })
  }

  /** For the faults of a verification. Without any, the known losses are read again, because they may be back. */
  suspect(places: readonly Suspect[]): void {
    const added = places.length > 0 ? places : knownLosses(this.#context).losses
    this.#suspects = [...this.#suspects, ...added].slice(0, MAX_SUSPECTS)
    this.#tasks[0]!.wake()
  }

  stop(): void {
    for (const task of this.#tasks) task.stop()
  }

  async #repair(): Promise<void> {
    const suspects = this.#suspects
    for (const place of suspects.filter(({ hasFailed }) => hasFailed)) await this.#step('contents', place)
    await this.#losses.examine(suspects)
    this.#suspects = this.#suspects.slice(suspects.length)
    await this.#losses.followUp()
    const unreadable = knownUnreadable(this.#context)
    if (unreadable) await this.#losses.examine((await this.#newest.check(unreadable.place, unreadable.depth)).faults)
  }

  async #scan(name: ScanName, task: LeaderTask): Promise<void> {
    const { host, catalog } = this.#context
    if (!this.#isDue(name)) return
    await catalog.sync()
    const progress = progressOf(this.#context, name)
    const record = (changes: Partial<Progress>) =>
      catalog.write([put(SCANS, name, { ...progress, ...changes }, ANY_REVISION)])
    const from = progress.running ?? { part: '', offset: 0, foundCount: knownLosses(this.#context).foundCount }
    if (name === 'sizes') await this.#losses.examine(knownLosses(this.#context).losses)
    let recordedAtMs = host.clock.monotonic()
    for (const part of (await this.#newest.partNames()).filter((one) => one >= from.part)) {
      for (let offset: number | null = part === from.part ? from.offset : 0; offset !== null;) {
        if (host.clock.monotonic() - recordedAtMs >= RECORD_MS) {
          await record({ running: { ...from, part, offset } })
          recordedAtMs = host.clock.monotonic()
          if (!this.#isDue(name)) return
        }
        offset = await this.#step(name, { part, offset })
        task.advance()
      }
    }
    await record({ endedMs: host.clock.now(), clearedCount: from.foundCount, running: null })
  }

  async #step(name: ScanName, place: Place): Promise<number | null> {
    const { faults, nextOffset } = await this.#newest.check(place, DEPTHS[name])
    await this.#losses.examine(faults)
    return nextOffset
  }

  #isDue(name: ScanName): boolean {
    const { host, config } = this.#context
    if (name === 'sizes' && isInDoubt(this.#context)) return true
    const firstMs = CONSTANTS.backupCheckIntervalMs
    const pauseMs = name === 'sizes' ? firstMs : config.get('milena.backup.check.read.interval.ms')
    if (pauseMs < 0 || !this.#newest.backupCoordinator.newest?.point.isBackup) return false
    const { endedMs, running } = progressOf(this.#context, name)
    // A clock that is set back must not put the next scan off.
    const waitedMs = Math.abs(host.clock.now() - (endedMs ?? this.#startedMs))
    return running !== null || waitedMs >= (endedMs === null ? Math.min(firstMs, pauseMs) : pauseMs)
  }
}
