// A node that cannot join because of its TLS stores does so, without a restart, once the files are renewed.

import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Authority, type Credentials, EXPIRED } from '../../harness/certificates.ts'
import type { Site } from './site.ts'

const authority = new Authority()
const former = new Authority('CN=Former authority')

export const renewal = (site: Site) => {
  const pathOf = (id: number, store: string) => join(site.root, `${store}-${id}.pem`)
  const install = (id: number, { key, chain, authority: trusted }: Credentials) => {
    for (const [store, text] of Object.entries({ keys: key + chain, trusted })) {
      writeFileSync(pathOf(id, 'new'), text)
      renameSync(pathOf(id, 'new'), pathOf(id, store))
    }
  }
  const joinsOnceRenewed = async (outdated: Record<number, Credentials>) => {
    const ids = Object.keys(outdated).map(Number)
    for (const id of ids) install(id, outdated[id]!)
    await Promise.all(ids.map((id) => site.launch(id).printed(/WARN.*(waiting|cannot be)/)))
    for (const id of ids) install(id, authority.issue('CN=node'))
    await site.ready(...ids)
  }
  site.brokerIds = [1, 2, 3, 4, 5]
  site.settings = (id) => ({
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CONTROLLER:SSL',
    'ssl.client.auth': 'required',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': pathOf(id, 'keys'),
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': pathOf(id, 'trusted'),
  })
  return {
    'voters with an expired certificate, an old trust store or an old authority form their quorum': () =>
      joinsOnceRenewed({
        1: authority.issue('CN=node', { validity: EXPIRED }),
        2: { ...authority.issue('CN=node'), authority: former.certificate },
        3: former.issue('CN=former name'),
      }),
    'brokers with an expired certificate or an old authority join them': async () => {
      await joinsOnceRenewed({ 4: authority.issue('CN=node', { validity: EXPIRED }), 5: former.issue('CN=node') })
      await site.write('renewed')
    },
  }
}
