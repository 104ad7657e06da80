// The broker properties that transactions depend on, read at each use.

import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataImage } from '../../metadata/image.ts'

export interface TransactionConfig extends Pick<BrokerConfig, 'get'> {
  /** The finalised level of transaction.version. */
  readonly transactionVersion: number
}

export function transactionConfigOf(config: BrokerConfig, image: () => MetadataImage): TransactionConfig {
  return {
    get: (name) => config.get(name),
    get transactionVersion() {
      return image().features.get('transaction.version')
    },
  }
}
