// Brokers that are fenced again and again while they run. Each absence may be too short to be listed as `broker_down`.

import { type Pace, Streak } from '../../../host/metrics/streak.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { check, nodeSubject } from '../condition.ts'
import { itsDiskSpeed, itsDisks, itsSession } from '../resources.ts'

export const FENCING_PACE: Pace = { lastingPeriods: 3, maxPauseMs: 600_000 }

/** A broker that has served in this epoch. A restart begins a new epoch, so it is never counted. */
interface Registration {
  readonly epoch: bigint
  returns?: Streak
}

export const fencing = check({
  what: 'the fencing of brokers',
  conditions: {
    broker_flapping: {
      severity: 'warning',
      section: 'A node is down',
      title: 'Brokers are fenced again and again',
      meaning:
        'They have dropped out and come back at least three times without a restart. Their partitions fail over ' +
        'each time.',
      remedy:
        'If the process stands still, look for swapping, a CPU limit, a slow disk or a paused virtual machine. ' +
        'Otherwise check the network to the controller.',
      unit: 'time',
      isSeenByAll: true,
      hasPlainDetail: true,
      needs: [itsDiskSpeed, itsDisks, itsSession],
    },
  },
  start({ host: { clock }, nodeId, metadata, control }) {
    const registrations = new Map<number, Registration>()
    const observe = ({ brokers }: MetadataImage, id: number, isUnfenced = false): void => {
      const [broker, known, nowMs] = [brokers.get(id), registrations.get(id), clock.monotonic()]
      if (broker === undefined || known?.epoch !== broker.epoch) {
        if (broker?.fenced === false) registrations.set(id, { epoch: broker.epoch })
        else registrations.delete(id)
      } else if (isUnfenced) {
        if (known.returns === undefined || known.returns.hasEnded(nowMs))
          known.returns = new Streak(FENCING_PACE, nowMs)
        known.returns.extend(nowMs)
      }
    }
    for (const { id } of metadata.image.brokers.values()) observe(metadata.image, id)
    metadata.subscribe((image, delta) => {
      for (const id of delta.changedBrokers) observe(image, id, delta.unfencedBrokers.has(id))
    })
    return function* () {
      const nowMs = clock.monotonic()
      for (const [id, { returns }] of registrations) {
        if (!returns?.isLasting || returns.hasEnded(nowMs)) continue
        const { lastLapse } = control.lifecycle
        const detail = id === nodeId && lastLapse !== null && lastLapse.atMs >= returns.sinceMs ? lastLapse.reason : ''
        const forMs = nowMs - returns.sinceMs
        yield { name: 'broker_flapping', subject: nodeSubject(id), count: returns.count, detail, forMs }
      }
    }
  },
})
