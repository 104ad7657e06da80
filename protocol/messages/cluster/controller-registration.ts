// ControllerRegistration (70): controller to active controller: listeners and features.

import { array, bool, int16, int32, request, response, string, uuid, versions } from '../../schema.ts'
import { RegisteredFeature, RegisteredListener } from '../common-structs.ts'

export const ControllerRegistrationRequest = request('ControllerRegistration', 70, versions(0, 0, { flexible: 0 }), {
  controllerId: int32(),
  incarnationId: uuid(),
  zkMigrationReady: bool(),
  listeners: array(RegisteredListener),
  features: array(RegisteredFeature),
})

export const ControllerRegistrationResponse = response('ControllerRegistration', 70, versions(0, 0, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
})
