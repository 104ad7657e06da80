// Which topics can be encrypted.

import { isInternalTopic, METADATA_TOPIC } from '../../protocol/internal-topics.ts'

/** Brokers read their own topics before they have any key, so those stay in the clear. */
export function mayBeEncrypted(topic: string): boolean {
  return !isInternalTopic(topic) && topic !== METADATA_TOPIC
}
