// BrokerRegistration (62): a broker registers its listeners, features and log directories with the controller.

import { array, bool, int16, int32, int64, request, response, string, uuid, versions } from '../../schema.ts'
import { RegisteredFeature, RegisteredListener } from '../common-structs.ts'

export const BrokerRegistrationRequest = request('BrokerRegistration', 62, versions(0, 4, { flexible: 0 }), {
  brokerId: int32(),
  clusterId: string(),
  incarnationId: uuid(),
  listeners: array(RegisteredListener),
  features: array(RegisteredFeature),
  rack: string({ nullable: true }),
  isMigratingZkBroker: bool({ since: 1 }),
  logDirs: array(uuid(), { since: 2 }),
  previousBrokerEpoch: int64({ since: 3, default: -1n }),
})

export const BrokerRegistrationResponse = response('BrokerRegistration', 62, versions(0, 4, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  brokerEpoch: int64({ default: -1n }),
})
