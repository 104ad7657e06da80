// The DMS error codes of instances, and the response for each reason of an InstanceError.

import { type ApiFailure, badRequest, errorTable } from '../../../http/failure.ts'
import { InstanceError } from '../../../instances/errors.ts'

export const INSTANCE_ERROR = {
  engine: 400007,
  engineVersion: 400008,
  productId: 400009,
  name: 400010,
  description: 400011,
  password: 400012,
  userName: 400015,
  jobRunning: 400017,
  statusForbids: 400026,
  instanceId: 400030,
  quota: 400035,
  zone: 400042,
  nameExists: 400060,
  parameter: 400062,
  configuration: 400063,
  action: 400064,
  noInstances: 400065,
  tooManyIds: 400100,
  topicName: 400101,
  partitions: 400102,
  replicas: 400103,
  retention: 400105,
  maintenanceWindow: 400106,
  tooManyExtensions: 400124,
  specification: 400125,
  retentionPolicy: 400127,
  diskKey: 400135,
  unknownDiskKey: 400136,
  disabledDiskKey: 400137,
  timestamp: 400142,
  diskSpace: 400500,
  notSupported: 400800,
  replicasExceedBrokers: 400861,
  saslOff: 400971,
  unknownResource: 404001,
  unknownInstance: 404022,
} as const

/** A 400, because SDKs retry a 501. `what` begins the message. */
export const notSupported = (what: string, advice: string): ApiFailure =>
  badRequest(INSTANCE_ERROR.notSupported, `${what} is not supported: ${advice}.`)

export const instanceErrors = errorTable(InstanceError, {
  'unknown-instance': [404, INSTANCE_ERROR.unknownInstance],
  'unknown-product': [400, INSTANCE_ERROR.productId],
  'no-capacity': [400, INSTANCE_ERROR.quota],
  'status-forbids': [400, INSTANCE_ERROR.statusForbids],
  'sasl-off': [400, INSTANCE_ERROR.saslOff],
  'disk-full': [400, INSTANCE_ERROR.diskSpace],
  'unknown-disk-key': [400, INSTANCE_ERROR.unknownDiskKey],
  'disabled-disk-key': [400, INSTANCE_ERROR.disabledDiskKey],
})
