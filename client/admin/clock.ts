// Confirms a broker's clock by the caller's. Apache Kafka closes the connection at this call.

import {
  CONFIRM_CLOCK,
  ConfirmClockRequest,
  ConfirmClockResponse,
} from '../../protocol/messages/cluster/confirm-clock.ts'
import { checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { milenaCall } from './operator-call.ts'

export async function confirmClock(
  client: KafkaClient,
  brokerId: number,
  { validateOnly = false } = {},
): Promise<ConfirmClockResponse> {
  const body = ConfirmClockRequest.encodeBytes({ timeMs: client.host.clock.now(), validateOnly }, 0)
  const response = await milenaCall(client, brokerId, CONFIRM_CLOCK, body)
  return ConfirmClockResponse.decode(checked(response, `the clock of broker ${brokerId}`).body, 0)
}
