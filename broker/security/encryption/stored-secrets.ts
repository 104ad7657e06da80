// Secrets that a node has to read back from the catalog: sealed where a master key is configured, else clear.

import type { BrokerConfig } from '../../config/broker-config.ts'
import { hasMasterKey } from './master-key.ts'
import type { Secrets } from './secrets.ts'

const CLEAR = 'clear:'

interface SecretServices {
  readonly config: BrokerConfig
  readonly encryption: { readonly secrets: Secrets }
}

/** `context` names the secret's entry. Rejects with KeyUnavailable. */
export async function storeSecret({ config, encryption }: SecretServices, secret: string, context: string) {
  return hasMasterKey(config) ? encryption.secrets.seal(secret, context) : CLEAR + secret
}

export const isSealed = (stored: string): boolean => !stored.startsWith(CLEAR)

/** Rejects with KeyUnavailable. */
export async function readSecret({ encryption }: SecretServices, stored: string, context: string): Promise<string> {
  return isSealed(stored) ? encryption.secrets.open(stored, context) : stored.slice(CLEAR.length)
}
