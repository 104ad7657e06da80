// Records of the metadata log about brokers and controllers.

import { array, bool, int8, int32, int64, record, string, uuid, versions } from '../../schema.ts'
import { RegisteredFeature, RegisteredListener } from '../common-structs.ts'

export const RegisterBrokerRecord = record('RegisterBrokerRecord', 0, versions(0, 4, { flexible: 0 }), {
  brokerId: int32(),
  isMigratingZkBroker: bool({ since: 2 }),
  incarnationId: uuid(),
  brokerEpoch: int64(),
  endPoints: array(RegisteredListener),
  features: array(RegisteredFeature),
  rack: string({ nullable: true }),
  fenced: bool({ default: true }),
  inControlledShutdown: bool({ since: 1 }),
  logDirs: array(uuid(), { since: 3, tag: 0 }),
  cordonedLogDirs: array(uuid(), { since: 4, nullable: true, tag: 1, default: null }),
})

export const UnregisterBrokerRecord = record('UnregisterBrokerRecord', 1, versions(0, 0, { flexible: 0 }), {
  brokerId: int32(),
  brokerEpoch: int64(),
})

export const BrokerRegistrationChangeRecord = record(
  'BrokerRegistrationChangeRecord',
  17,
  versions(0, 3, { flexible: 0 }),
  {
    brokerId: int32(),
    brokerEpoch: int64(),
    fenced: int8({ tag: 0 }),
    inControlledShutdown: int8({ since: 1, tag: 1 }),
    logDirs: array(uuid(), { since: 2, tag: 2 }),
    cordonedLogDirs: array(uuid(), { since: 3, nullable: true, tag: 3, default: null }),
  },
)

export const FenceBrokerRecord = record('FenceBrokerRecord', 7, versions(0, 0, { flexible: 0 }), {
  id: int32(),
  epoch: int64(),
})

export const UnfenceBrokerRecord = record('UnfenceBrokerRecord', 8, versions(0, 0, { flexible: 0 }), {
  id: int32(),
  epoch: int64(),
})

export const RegisterControllerRecord = record('RegisterControllerRecord', 27, versions(0, 0, { flexible: 0 }), {
  controllerId: int32(),
  incarnationId: uuid(),
  zkMigrationReady: bool(),
  endPoints: array(RegisteredListener),
  features: array(RegisteredFeature),
})

export const UnregisterControllerRecord = record('UnregisterControllerRecord', 29, versions(0, 0, { flexible: 0 }), {
  controllerId: int32(),
})
