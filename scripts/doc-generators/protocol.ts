// The table of APIs and versions in docs/reference/kafka-apis.md, from the message declarations and the handler tables.

import { servedApis } from '../../broker/api/handlers/handler.ts'
import { controllerHandlers, handlers } from '../../broker/api/handlers/table.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { type Sections, table } from './markdown.ts'

type Versions = Pick<Api, 'minVersion' | 'maxVersion'>

function range({ minVersion, maxVersion }: Versions): string {
  return minVersion === maxVersion ? `${minVersion}` : `${minVersion}–${maxVersion}`
}

export function protocolSections(): Sections {
  const listeners = [servedApis(handlers, true), servedApis(controllerHandlers)]
  const rows = Object.values<Api>(apis).map((api) => {
    const served = listeners.map((all) => all.find(({ apiKey }) => apiKey === api.key))
    return [String(api.key), api.name, range(api), ...served.map((one) => (one === undefined ? 'none' : range(one)))]
  })
  return { apis: table(['Key', 'API', 'Versions in Kafka 4.4', 'Served by brokers', 'Served by the controller'], rows) }
}
