// Whether a name belongs to a user of the REST service, asked through a Kafka listener.

import { FindRestUser } from '../../protocol/messages/cluster/find-rest-user.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { liveBrokerIds } from './cluster.ts'
import { hasProperty } from './configs.ts'
import { operatorCall } from './operator-call.ts'

/** Only the releases that have the call have this property. Apache Kafka would log the call as an error. */
const MARK = 'milena.service.max.changes.per.hour'

/** False at Kafka and at releases before 0.5. Rejects with ClientError. */
export async function isRestUser(client: KafkaClient, name: string): Promise<boolean> {
  const [brokerId] = await liveBrokerIds(client)
  if (brokerId === undefined || !(await hasProperty(client, brokerId, MARK))) return false
  return (await operatorCall(client, brokerId, FindRestUser, { name })).exists
}
