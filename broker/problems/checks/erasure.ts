// Removed records that stay in storage until the operator acts, because erasing them would destroy others.

import { SET_ASIDE_RETENTION } from '../../config/set-aside-retention.ts'
import { check, type Finding, nodeSubject, topicSubject } from '../condition.ts'

export const erasure = check({
  what: 'the erasure of removed records',
  conditions: {
    erasure_blocked: {
      severity: 'warning',
      section: 'Removed records are not erased',
      title: 'Deleted records cannot be erased',
      meaning: 'They share a tiered object, or a batch of message format 0 or 1, with records that are kept.',
      remedy:
        'If they must be erased, export the other records and delete those too, with the `milena topics trim` ' +
        'command that the problem names.',
      manual: 'guides/data-protection.md#erasing-a-customers-data',
      hasPlainDetail: true,
    },
    set_aside_kept: {
      severity: 'warning',
      section: 'Removed records are not erased',
      title: 'Set-aside records are kept beyond a week',
      meaning:
        'They may have been committed, so they stay for as long as their topic keeps records, even if they have ' +
        'been deleted from it.',
      remedy: 'Export what you need with `milena set-aside export`, and then run `milena set-aside delete`.',
      manual: 'guides/recover.md#get-records-back',
      unit: 'folder',
    },
    set_aside_unreadable: {
      severity: 'warning',
      section: 'Removed records are not erased',
      title: 'Folders of set-aside records cannot be read',
      meaning: 'They never expire, and `milena set-aside` does not list them.',
      remedy: 'Copy what you need from the folder that the problem names, and remove it with `rm -r`.',
      unit: 'folder',
    },
  },
  start:
    ({ host, config, trimmer, tiering, replicas, nodeId }, budget) =>
    async () => {
      const findings: Finding<'erasure_blocked' | 'set_aside_kept' | 'set_aside_unreadable'>[] = []
      const addBlocked = (topic: string, index: number, endOffset: number): void => {
        const detail = `milena topics trim ${topic} --partition ${index} --before ${endOffset}`
        findings.push({ name: 'erasure_blocked', subject: topicSubject(topic), detail })
      }
      for (const [{ topic, partition }, endOffset] of trimmer.blocked) addBlocked(topic, partition, endOffset)
      await budget.forEach(tiering?.partitions() ?? [], ({ topic, index, unerasedEndOffset }) => {
        if (unerasedEndOffset !== null) addBlocked(topic, index, unerasedEndOffset)
      })
      for (const detail of replicas.directories.flatMap(({ setAside }) => setAside.unreadablePaths)) {
        findings.push({ name: 'set_aside_unreadable', subject: nodeSubject(nodeId), count: 1, detail })
      }
      const dueMs = host.clock.now() - config.get(SET_ASIDE_RETENTION)
      for (const entry of replicas.directories.flatMap(({ setAside }) => setAside.list())) {
        // Those that are known to be committed, and stray logs, are listed from the start (replication.ts).
        const isListed = entry.reason === 'stray' || entry.fromOffset < entry.highWatermark
        const isKept = entry.createdAtMs < dueMs && (entry.expiresAtMs < 0 || entry.expiresAtMs > host.clock.now())
        if (isKept && !isListed && !config.isSet(SET_ASIDE_RETENTION))
          findings.push({ name: 'set_aside_kept', subject: topicSubject(entry.topic), count: 1 })
      }
      return findings
    },
})
