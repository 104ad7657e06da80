// The DMS error codes of instances.

import { ApiFailure } from '../../../http/failure.ts'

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
  publicAccess: 400128,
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

export const badRequest = (code: number, message: string): ApiFailure => new ApiFailure(400, code, message)

export const unknownInstance = (id: string): ApiFailure =>
  new ApiFailure(404, INSTANCE_ERROR.unknownInstance, `The instance ${id} does not exist.`)

/** A 400, because SDKs retry a 501. `what` begins the message. */
export const notSupported = (what: string, advice: string): ApiFailure =>
  badRequest(INSTANCE_ERROR.notSupported, `${what} is not supported: ${advice}.`)

export const needsSasl = (): ApiFailure =>
  badRequest(INSTANCE_ERROR.saslOff, 'The instance has no users, because it was created without ssl_enable.')
