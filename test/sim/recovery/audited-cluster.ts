// A cluster that shows the audits each disk operation, power loss and destruction, and collects what they find.

import type { DiskErrorReason } from '../../../host/disk.ts'
import type { DiskOperation } from '../../../host/simulated/disk-options.ts'
import { JOURNAL_NAME } from '../../../storage/durability/journal/journal-layout.ts'
import { LOG_SUFFIX, parentOf } from '../../../storage/file-names.ts'
import type { Outage } from '../faulty-cluster.ts'
import { CampaignCluster } from '../init/campaign-cluster.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { NO_KEYS } from '../tiered/setting.ts'
import { type Check, RecordAudit } from './record-audit.ts'
import { DIRECTORIES, SEGMENT, StoredRecords } from './stored-records.ts'
import type { Topic, Writer } from './topics.ts'

/** Sees each disk operation before it happens, and may fail it. */
export type DiskHook = (nodeId: number, operation: DiskOperation, path: string) => DiskErrorReason | null

/** The errors that each kind of fault explains. Any other fails the run, unless faulty-cluster.ts lists it. */
export const ERRORS = {
  failingDisk: /input\/output error|its log cannot be loaded yet.*KAFKA_STORAGE_ERROR/,
  lostFiles: /records are missing from the (start|end) of a log|a segment is missing|not all of the journal fits/,
  lostRecords: /log truncated below its high watermark|catalog: its leader has lost entries/,
  /** etcd ends itself if the leader remembers entries that its restored disk lacks. */
  restoredVoter: /etcd process has stopped, and is started again.*tocommit is out of range/,
  leaderlessCatalog: NO_KEYS,
  lostMetadata: /(is not followed( any more)?|this controller has lost its metadata) .*milena metadata recover/,
}

export const isInPartition = ({ partition }: Topic, path: string): boolean =>
  DIRECTORIES.some((directory) => path.startsWith(`${directory}/${partition}`))
export const isFolder = (path: string): boolean => DIRECTORIES.includes(parentOf(path))

export function mayRemoveRecords(operation: DiskOperation, path: string): boolean {
  return ['truncate', 'rename', 'remove'].includes(operation) && (SEGMENT.test(path) || isFolder(path))
}

export class AuditedCluster extends CampaignCluster {
  readonly audits: RecordAudit[] = []
  readonly diskHooks = new Set<DiskHook>()
  /** The first failure of each check. The run goes on, to show what follows from it. */
  readonly problems = new Map<Check, string>()
  readonly #disks = new Map<number, StoredRecords>()

  get time(): string {
    return `${(Math.floor(this.simulation.nowMs) / 1000).toFixed(3)} s`
  }

  /** Adds topics that have no records yet. */
  audit(topics: readonly Topic[]): void {
    const disks = this.#disks
    for (const id of this.nodeIds) if (!disks.has(id)) disks.set(id, new StoredRecords(this.node(id).disk))
    this.audits.push(...topics.map((topic) => new RecordAudit(topic, disks, this)))
    for (const [id, records] of disks) {
      const audits = this.auditsOf(id)
      this.node(id).disk.fault = (operation, path) => {
        const audit = audits.find(({ topic }) => isInPartition(topic, path))
        const isJournalWrite = operation === 'write' && path.includes(JOURNAL_NAME)
        if (isJournalWrite || (audit && operation === 'write' && path.includes(LOG_SUFFIX))) records.beforeWrite(path)
        // A write to the journal may cancel entries that no segment holds yet.
        if (isJournalWrite) for (const each of audits) each.beforeChange(id, `write ${path}`)
        if (audit && mayRemoveRecords(operation, path)) audit.beforeChange(id, `${operation} ${path}`)
        let reason: DiskErrorReason | null = null
        for (const hook of this.diskHooks) reason ??= hook(id, operation, path)
        return reason
      }
    }
  }

  auditsOf(id: number): RecordAudit[] {
    return this.audits.filter(({ topic }) => topic.replicas.includes(id))
  }

  report(check: Check, problem: string): void {
    if (this.problems.has(check)) return
    this.problems.set(check, `check ${check} fails at ${this.time}: ${problem}`)
    this.note(this.problems.get(check)!)
  }

  /** Runs a scenario, and throws what the checks have found, or else its own error or a writer's. */
  async judge(writers: readonly Writer[], scenario: () => Promise<void>): Promise<void> {
    const errors: unknown[] = []
    await scenario().catch((error) => errors.push(error))
    errors.push(...writers.flatMap(({ fault }) => fault ?? []))
    if (this.problems.size > 0) throw new Error([...[...this.problems.values()].sort(), ...errors].join(' | '))
    if (errors.length > 0) throw errors[0]
  }

  checkDisks(): void {
    for (const audit of this.audits) audit.checkDisks()
  }

  override takeDown(id: number, outage: Outage): void {
    if (outage === 'crash') this.checkDisks()
    super.takeDown(id, outage)
    if (outage === 'crash') for (const audit of this.auditsOf(id)) audit.afterPowerLoss(id)
  }

  /** Changes the files of these partitions on a node. The node loses power first, unless it is down. */
  destroy(id: number, audits: readonly RecordAudit[], change: (disk: StoppedDisk) => void): void {
    if (this.stateOf(id) !== 'down') this.takeDown(id, 'crash')
    this.checkDisks()
    change(new StoppedDisk(this.node(id)))
    for (const audit of audits) audit.afterDestruction(id)
    this.checkDisks()
  }
}
