// The table of APIs and versions in docs/reference/kafka-apis.md, from the message declarations and the handler table.

import { servedApis } from '../../broker/api/handlers/handler.ts'
import { handlers } from '../../broker/api/handlers/table.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { type Sections, table } from './markdown.ts'

type Versions = Pick<Api, 'minVersion' | 'maxVersion'>

function range({ minVersion, maxVersion }: Versions): string {
  return minVersion === maxVersion ? `${minVersion}` : `${minVersion}–${maxVersion}`
}

export function protocolSections(): Sections {
  const served = new Map(servedApis(handlers).map((api) => [api.apiKey, api]))
  const rows = Object.values<Api>(apis).map((api) => {
    const versions = served.get(api.key)
    return [String(api.key), api.name, range(api), versions === undefined ? 'none' : range(versions)]
  })
  return { apis: table(['Key', 'API', 'Versions in Kafka 4.4', 'Versions served'], rows) }
}
