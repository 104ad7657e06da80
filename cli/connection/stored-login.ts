// From a Kafka client's file on this machine to a login with which the brokers connect to another cluster.

import { storedLoginOfProperties } from '../../broker/security/client-login/stored.ts'
import { regionOf } from '../../client/aws/msk-iam.ts'
import type { StoredLogin } from '../../client/connection/stored-login.ts'
import type { Host } from '../../host/host.ts'
import { ClientFile, rethrowAsUsage, type Surroundings } from './client-file.ts'

/**
 * Only the file's credentials count: those of the settings and of KAFKA_OPTS belong to the command's own cluster, and
 * the AWS keys of this machine stay on it. Without a path the login is plaintext. Rejects with UsageError.
 */
export async function storedLoginOf(
  host: Host,
  path: string | undefined,
  surroundings: Surroundings,
): Promise<StoredLogin> {
  const login = await storedLoginOfProperties(host, new ClientFile(path, surroundings)).catch(rethrowAsUsage)
  const region = regionOf(surroundings.environment)
  return region && login.sasl?.mechanism === 'AWS_MSK_IAM' ? { ...login, sasl: { region, ...login.sasl } } : login
}
