// IncrementalAlterConfigs (44), v0–1. KIP-339; of groups KIP-848; of client metrics KIP-714.
//
// What concerns this broker is checked here, the rest decided by the controller (controller/configs.ts). Levels of
// loggers live in the broker alone.

import { RESOURCE } from '../../../metadata/image.ts'
import { controlHandler } from '../handler.ts'
import { askController } from '../topics/controller-request.ts'
import { alterLoggers } from './loggers.ts'
import { kindProblem, preliminaryFaults, respondToEach } from './resources.ts'

export const incrementalAlterConfigs = controlHandler('IncrementalAlterConfigs', async (services, request, client) => {
  const { nodeId, loggers } = services
  const faults = await preliminaryFaults(request.resources, (resource) =>
    resource.resourceType === RESOURCE.brokerLogger && !client.isForwarded
      ? alterLoggers(resource, nodeId, loggers, request.validateOnly)
      : kindProblem(resource, services, client),
  )
  return respondToEach(services, request.resources, faults, (resources, onNoResponse) =>
    askController(services, 'IncrementalAlterConfigs', { ...request, resources }, onNoResponse, { client }),
  )
})
