// Background jobs that keep failing, hang or have stopped, and errors that recur in the log.

import type { Failure } from '../../../host/scheduling/failures.ts'
import { IO_JOBS } from '../../../storage/log/io-jobs.ts'
import { DEAD_LETTER_JOB } from '../../delivery/share/dead-letters/dead-letters.ts'
import { check, nodeSubject, type Subject, topicSubject } from '../condition.ts'
import {
  itsBucket,
  itsController,
  itsDiskSpeed,
  itsDisks,
  itsEtcd,
  itsLogFiles,
  itsNetwork,
  itsWrites,
  namedBrokers,
} from '../resources.ts'

const NAMES = { stopped: 'job_stopped', failing: 'job_failing', hung: 'job_hung', logged: 'errors_repeating' } as const

const LOG_IO: readonly unknown[] = Object.values(IO_JOBS)

/** A logged error can quote anything, so only the operating system's part is listed: that of a file, or of a socket. */
const SYSTEM_ERROR = /(?<=^|\s)(\S+: )?E[A-Z]{2,}: [a-z/ -]+|\b(accept|connect|getaddrinfo|listen|read|write) E[A-Z_]+/

const JOB_NEEDS = [itsDisks, namedBrokers, itsWrites, itsBucket, itsController, itsEtcd, itsNetwork]

export const jobs = check({
  what: 'the background jobs',
  conditions: {
    log_io_failing: {
      section: 'A disk has failed',
      severity: 'warning',
      title: 'The files of logs cannot be used',
      meaning: 'Opening, reading or writing them has failed for at least 20 seconds.',
      remedy:
        "Act on the error: check the path's owner and mode, the mount, the process's limits and the kernel's log. " +
        'Never delete segment files.',
      breaks: [itsLogFiles],
      needs: [itsDisks],
    },
    job_stopped: {
      section: 'A background job fails',
      severity: 'critical',
      title: 'A job has stopped after an error',
      meaning: 'The node does not try it again, and the requests that depend on it fail.',
      remedy: 'Remove the cause that the error names, and restart the node.',
      needs: [itsDisks],
    },
    job_failing: {
      section: 'A background job fails',
      severity: 'warning',
      title: 'A background job keeps failing',
      meaning: 'Its attempts have failed for at least 20 seconds. The node goes on trying.',
      remedy: 'Solve the other problems first, because they are the usual cause. Otherwise act on the error.',
      needs: JOB_NEEDS,
    },
    job_hung: {
      section: 'A background job fails',
      severity: 'warning',
      title: 'A background job hangs',
      meaning: 'It has neither advanced nor failed for 15 minutes.',
      remedy: "Check the node's disks. If they respond, restart the node, and report this as a bug.",
      needs: [itsDiskSpeed],
    },
    dead_letters_blocked: {
      alerts: ['MilenaDeadLettersBlocked'],
      severity: 'warning',
      title: 'Dead letters cannot be written',
      meaning: 'The records that have failed stay in their topic, and retention cannot delete them or later records.',
      remedy:
        "Remove the cause that this problem's error message names. To discard the letters, remove the setting " +
        '`errors.deadletterqueue.topic.name` from the group. Purging a queue discards them too, but deletes all its ' +
        'other messages as well.',
      unit: 'record',
    },
    errors_repeating: {
      section: 'A background job fails',
      severity: 'warning',
      title: 'A node keeps logging an error',
      meaning: 'The error has recurred for more than a minute. It is listed until 75 seconds after its last line.',
      remedy: "Look for the message in the node's log, where it has its details.",
      needs: JOB_NEEDS,
    },
  },
  start: ({ host, nodeId, shares }) =>
    function* () {
      const failures = host.failures?.lasting() ?? []
      const leavingCounts = failures.some(({ job }) => job === DEAD_LETTER_JOB) ? shares.leavingCounts() : null
      for (const failure of failures) {
        const { kind, job, topic, error, forMs } = failure
        const detail = kind === 'logged' ? (SYSTEM_ERROR.exec(error)?.[0] ?? '') : error
        const found = { subject: subjectOf(failure, nodeId), detail, forMs }
        const count = leavingCounts?.get(topic) ?? 0
        const part = typeof job === 'string' ? job : `${job.name} on node ${nodeId}`
        if (LOG_IO.includes(job)) yield { name: 'log_io_failing', part, ...found }
        else if (job !== DEAD_LETTER_JOB) yield { name: NAMES[kind], part, ...found }
        else if (count > 0) yield { name: 'dead_letters_blocked', count, ...found }
      }
    },
})

function subjectOf({ job, topic }: Failure, nodeId: number): Subject {
  if (typeof job !== 'string') return { type: 'instance', id: job.instanceId }
  return topic === '' ? nodeSubject(nodeId) : topicSubject(topic)
}
