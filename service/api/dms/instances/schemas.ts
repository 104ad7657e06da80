// The paths and the schemas that several routes of instances share.

import { type Static, Type } from 'typebox'
import { badRequest } from '../../../http/failure.ts'
import { failsWith, matching } from '../../../http/route.ts'
import { INSTANCE_ERROR } from './errors.ts'

export const INSTANCE = '/instances/{instance_id}'

/** The three spellings of the v2 base. */
export const v2Paths = (path: string): string[] => [
  `/v2/{project_id}${path}`,
  `/v2/{project_id}/kafka${path}`,
  `/v2/kafka/{project_id}${path}`,
]

export const allPaths = (path: string): string[] => [`/v1.0/{project_id}${path}`, ...v2Paths(path)]

export const InstanceId = Type.String({
  pattern: '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$',
  ...failsWith(INSTANCE_ERROR.instanceId),
})

export const InstanceParams = Type.Object({ instance_id: InstanceId })

const NAME = {
  minLength: 4,
  maxLength: 64,
  ...matching('^[A-Za-z][A-Za-z0-9_-]*$', 'must begin with a letter, and have only letters, digits, _ and -'),
}
export const InstanceName = Type.String({ ...NAME, ...failsWith(INSTANCE_ERROR.name) })
export const UserName = Type.String({ ...NAME, ...failsWith(INSTANCE_ERROR.userName) })

export const Description = Type.String({ maxLength: 1024, ...failsWith(INSTANCE_ERROR.description) })

/** To be checked further by `checkPassword`. */
export const Password = Type.String({
  minLength: 8,
  maxLength: 32,
  ...matching('^[ -~]*$', 'can have only printable ASCII characters'),
  ...failsWith(INSTANCE_ERROR.password),
})

export function checkPassword(password: string): void {
  if ([/[a-z]/, /[A-Z]/, /\d/, /[^A-Za-z\d]/].filter((kind) => kind.test(password)).length >= 3) return
  const kinds = 'lower-case letters, upper-case letters, digits and other characters'
  throw badRequest(INSTANCE_ERROR.password, `A password needs three of these: ${kinds}.`)
}

/** A value that is stored and returned, and has no effect. */
export const Label = Type.Optional(Type.String({ maxLength: 255, ...failsWith(INSTANCE_ERROR.parameter) }))

export const TimeOfDay = Type.Optional(
  Type.String({ pattern: '^(([01]\\d|2[0-3])(:[0-5]\\d){1,2})?$', ...failsWith(INSTANCE_ERROR.maintenanceWindow) }),
)

export const auditedInstance = ({ params }: { readonly params: Static<typeof InstanceParams> }) => [
  { type: 'kafka', id: params.instance_id },
]
