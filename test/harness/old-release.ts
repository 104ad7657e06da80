// Lets running brokers of a simulation pass for those of an earlier release. A restart upgrades such a broker.

import type { Controller } from '../../broker/controller/controller.ts'
import { MILENA_FEATURE, OLDEST_PEER_LEVEL } from '../../broker/metadata/features.ts'
import { brokerRecord } from '../../broker/metadata/image-records.ts'
import type { Simulation } from '../../host/simulated/simulation.ts'

export async function registerAsOld(
  simulation: Simulation,
  controller: Controller,
  ids: readonly number[],
  level = OLDEST_PEER_LEVEL,
): Promise<void> {
  const { brokers, metadataVersion } = controller.image
  const records = ids.map((id) => {
    const broker = brokers.get(id)!
    const features = broker.features.map((one) =>
      one.name === MILENA_FEATURE.name ? { ...one, maxSupportedVersion: level } : one,
    )
    return brokerRecord(metadataVersion, { ...broker, features })
  })
  await simulation.complete(controller.appendRestored(records))
  await simulation.run(1000)
}
