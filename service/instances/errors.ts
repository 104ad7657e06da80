// Why an operation on an instance is refused. Each API maps the reasons to its own codes.

import { ResourceError } from '../errors.ts'

export class InstanceError extends ResourceError<
  | 'unknown-instance'
  | 'unknown-product'
  | 'no-capacity'
  | 'status-forbids'
  | 'sasl-off'
  | 'disk-full'
  | 'unknown-disk-key'
  | 'disabled-disk-key'
> {}

export const unknownInstance = (id: string) =>
  new InstanceError('unknown-instance', `The instance ${id} does not exist.`)

export const needsSasl = () =>
  new InstanceError('sasl-off', 'The instance has no users, because it was created without ssl_enable.')
