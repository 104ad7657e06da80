// StreamsGroupTopologyDescriptionUpdate (93), v0. KIP-1331: a member submits a description of its topology to a Java
// plug-in that stores it. Milena has no plug-in and never asks for a description, so it responds as Kafka does without
// one.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { handler } from '../handler.ts'
import { isGroupProtocolEnabled } from './protocol-enabled.ts'

const NO_PLUGIN = {
  errorCode: ErrorCode.UNSUPPORTED_VERSION,
  errorMessage: 'The broker has no streams group topology description plugin configured.',
}

export const streamsGroupTopologyDescriptionUpdate = handler('StreamsGroupTopologyDescriptionUpdate', (services) => {
  if (isGroupProtocolEnabled(services, 'streams', 'streams.version')) return NO_PLUGIN
  return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: null }
})
