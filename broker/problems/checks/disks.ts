// Log directories that have failed, in whole or in part, are slow, or are filling up.

import { HOLD_REASONS } from '../../../protocol/messages/cluster/describe-holds.ts'
import { check, nodeSubject } from '../condition.ts'
import { largeHolds } from '../large-holds.ts'
import { itsBroker, itsDirectory, itsDiskSpeed, itsDisks } from '../resources.ts'
import { trends } from '../trend.ts'

const HOUR_MS = 3_600_000
const DAY_SECONDS = 86_400
const FULL_PERCENT = 90
/** Below this, retention usually ends the growth in time. */
const FILLING_PERCENT = 60
/** A hold on less of a disk than this is not what fills it. */
const HELD_SHARE = 0.1

const FILLING = { severity: 'warning', section: 'A disk fills up', hasPlainDetail: true } as const

export const disks = check({
  what: 'the disks',
  conditions: {
    log_dir_offline: {
      severity: 'critical',
      section: 'A disk has failed',
      alerts: ['MilenaLogDirectoryOffline'],
      title: 'Disks have failed',
      meaning: 'Their log directories stay offline until the broker restarts.',
      remedy:
        "For EACCES or EPERM, let the broker's user write the path. Otherwise read the kernel's log, and repair or " +
        'replace the disk. Then restart the broker.',
      manual: 'guides/monitor.md#failed-disk',
      breaks: [itsBroker, itsDisks, itsDirectory],
    },
    journal_off: {
      severity: 'warning',
      section: 'A disk has failed',
      title: 'Journals have switched themselves off',
      meaning: 'Writes with `acks=all` are as durable as before, but slower. Deleted records may stay in the journal.',
      remedy: 'Make space on the disk or repair it, and restart the broker.',
      manual: 'internals/durability.md#the-journal',
      hasPlainDetail: true,
      needs: [itsDirectory],
    },
    disk_slow: {
      severity: 'warning',
      title: 'Disks are slow',
      meaning: 'Writes with `acks=all` wait for their fsyncs, unless other replicas can do without them.',
      remedy: "Read the kernel's log, and check the volume's limits of IOPS and throughput. Replace a degraded disk.",
      manual: 'guides/monitor.md#slow-disk',
      hasPlainDetail: true,
      breaks: [itsBroker, itsDiskSpeed],
    },
    disk_full: {
      ...FILLING,
      alerts: ['MilenaDiskAlmostFull'],
      title: 'Disks are nearly full',
      meaning: `At least ${FULL_PERCENT} % are used, and writes fail on a full disk.`,
      remedy:
        'Enlarge the volume, lower `retention.ms` or `retention.bytes` of the largest topics, or add a node and run ' +
        '`milena cluster rebalance`. Never delete segment files.',
      manual: 'guides/monitor.md#full-disk',
      needs: [itsDirectory],
    },
    disk_filling: {
      ...FILLING,
      alerts: ['MilenaDiskFillingUp'],
      title: 'Disks will be full within a day',
      meaning: 'That follows from their growth in the last six hours.',
      remedy: 'Enlarge the volume, shorten retention, or add a node and run `milena cluster rebalance`.',
      afterMs: HOUR_MS,
      needs: [itsDirectory],
    },
    hold_fills_disk: {
      ...FILLING,
      severity: 'critical',
      title: 'Records that may not be deleted yet are filling disks',
      meaning: 'The disks are nearly full, or will be within a day, and a shorter retention may free nothing.',
      remedy:
        'Remove the cause that `milena topics describe TOPIC` shows, enlarge the volume, or delete records with ' +
        '`milena topics trim`.',
      afterMs: 30_000,
      breaks: [itsDirectory],
    },
    copies_without_space: {
      ...FILLING,
      severity: 'critical',
      alerts: ['MilenaCopiesWithoutSpace'],
      title: 'Brokers lack the space to copy logs',
      meaning: 'A replica has to copy a log beside its old one, and waits until both fit.',
      remedy: 'Make space on the disk, or export and delete what `milena set-aside list` shows.',
      breaks: [itsBroker],
      needs: [itsDisks],
    },
  },
  start({ host, nodeId, replicas, health }) {
    const subject = nodeSubject(nodeId)
    const growthOf = trends(host.clock, 6 * HOUR_MS)
    return function* () {
      for (const [part, detail] of replicas.placement.offlineReasons)
        yield { name: 'log_dir_offline', subject, part, detail }
      for (const [part, detail] of health.slowDirectories) yield { name: 'disk_slow', subject, part, detail }
      if (replicas.copies.waitingForSpaceCount > 0) yield { name: 'copies_without_space', subject }
      for (const directory of replicas.directories) {
        const { path, isOffline, journal } = directory
        if (isOffline) continue
        if (journal.problem !== null) yield { name: 'journal_off', subject, part: path, detail: journal.problem }
        const { totalSize, freeSize } = host.disk.space(path)
        const percent = Math.floor((100 * (totalSize - freeSize)) / totalSize)
        const lastsOneDay = growthOf(path, totalSize - freeSize) * DAY_SECONDS <= freeSize
        const found = { subject, part: path, count: percent, detail: `${percent} % used` }
        if (percent < FULL_PERCENT && (percent < FILLING_PERCENT || lastsOneDay)) continue
        yield { ...found, name: percent >= FULL_PERCENT ? 'disk_full' : 'disk_filling' }
        const ends = largeHolds(directory.logs(), HELD_SHARE * totalSize).map((reason) => HOLD_REASONS[reason])
        const detail = `${found.detail}; records are kept until ${ends.join(', and until ')}`
        if (ends.length > 0) yield { ...found, name: 'hold_fills_disk', detail }
      }
    }
  },
})
