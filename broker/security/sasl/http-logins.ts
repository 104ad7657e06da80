// Checks the credentials of an HTTP request against the mechanisms of one SASL listener: a password as PLAIN and SCRAM
// would, and a bearer token as OAUTHBEARER would.

import { SEPARATOR } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import type { Host } from '../../../host/host.ts'
import type { Identity, ServerMechanism } from './mechanism.ts'
import { scramPasswordCheck } from './plain.ts'
import type { FindAccount } from './scram-server.ts'

/** Both resolve to null if the credentials are not valid. The caller limits and audits failures. */
export interface HttpLogins {
  byPassword(user: string, password: string): Promise<Identity | null>
  byToken(token: string): Promise<Identity | null>
}

export function httpLogins(host: Host, mechanisms: readonly ServerMechanism[], findAccount: FindAccount): HttpLogins {
  const exchange = async (name: string, message: string): Promise<Identity | null> => {
    const step = await mechanisms.find((one) => one.name === name)?.begin()(message)
    return step?.kind === 'accepted' ? step.identity : null
  }
  const hashes = SCRAM_HASHES.filter(({ name }) => mechanisms.some((one) => one.name === name))
  return {
    async byPassword(user, password) {
      const plain = await exchange('PLAIN', `\0${user}\0${password}`)
      if (plain !== null) return plain
      for (const { name } of hashes) {
        const identity = await scramPasswordCheck(host, findAccount, name)(user, password)
        if (identity !== null) return identity
      }
      return null
    },
    byToken: (token) => exchange('OAUTHBEARER', ['n,,', `auth=Bearer ${token}`, '', ''].join(SEPARATOR)),
  }
}
