// Tells the brokers that are being restarted on purpose from those that have failed.

import type { Clock } from '../../host/host.ts'
import type { BrokerImage } from '../metadata/image.ts'
import type { MetadataLoader } from '../metadata/loader.ts'

/** A broker that stays away for longer may have been stopped by accident, or may fail to start. */
export const RESTART_MINUTES = 5

/** Returns whether a broker began a controlled shutdown a short time ago, and has not served since. */
export function followCleanStops(clock: Clock, metadata: MetadataLoader): (brokerId: number) => boolean {
  const stoppedAtMs = new Map<number, number>()
  const observe = (id: number, broker: BrokerImage | undefined): void => {
    // The registration of the next start is fenced at first, and does not tell how the last run has ended.
    if (broker?.inControlledShutdown) stoppedAtMs.set(id, stoppedAtMs.get(id) ?? clock.monotonic())
    else if (!broker?.fenced) stoppedAtMs.delete(id)
  }
  for (const broker of metadata.image.brokers.values()) observe(broker.id, broker)
  metadata.subscribe((image, delta) => {
    for (const id of delta.changedBrokers) observe(id, image.brokers.get(id))
  })
  return (id) => clock.monotonic() - (stoppedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) < RESTART_MINUTES * 60_000
}
