// How a broker shows another one that a write to a reserved topic is its own, also where nobody is authenticated: by
// the random incarnation id of its registration, which is in the metadata log and in no response to a client.

import { isSameSecret } from '../../client/connection/sasl/scram-keys.ts'
import type { MetadataImage } from './image.ts'

const PREFIX = '__milena_broker:'

/** Null while the broker is not registered. */
export function brokerProof({ brokers }: MetadataImage, nodeId: number): string | null {
  const broker = brokers.get(nodeId)
  return broker === undefined ? null : `${PREFIX}${nodeId}:${broker.incarnationId}`
}

export function isBrokerProof(image: MetadataImage, text: string | null): boolean {
  if (text === null || !text.startsWith(PREFIX)) return false
  const expected = brokerProof(image, Number.parseInt(text.slice(PREFIX.length), 10))
  return expected !== null && isSameSecret(expected, text)
}
