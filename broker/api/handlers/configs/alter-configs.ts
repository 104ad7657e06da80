// AlterConfigs (33), v0–2: replaces all dynamic values of a resource. Superseded by IncrementalAlterConfigs (KIP-339).

import { controlHandler } from '../handler.ts'
import { askController } from '../topics/controller-request.ts'
import { kindProblem, preliminaryFaults, respondToEach } from './resources.ts'

export const alterConfigs = controlHandler('AlterConfigs', async (services, request, client) => {
  const faults = await preliminaryFaults(request.resources, (resource) => kindProblem(resource, services, client))
  return respondToEach(services, request.resources, faults, (resources, onNoResponse) =>
    askController(services, 'AlterConfigs', { ...request, resources }, onNoResponse, { client }),
  )
})
