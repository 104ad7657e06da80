// How a start, and the check of its settings, report what the operator can correct.

import type { Host } from '../../host/host.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { checkProperties, type Properties } from '../config/properties.ts'
import { splitClusterFinding } from '../config/split-cluster.ts'
import { isFormatted } from '../controller/backends/start/directories.ts'
import { RegistrationError } from '../metadata/broker-lifecycle.ts'
import { RestoreError } from '../metadata/restore-progress.ts'
import { ListenerError } from '../network/listeners.ts'
import { ConfigError } from './options.ts'

/** Logs the warnings about the properties. Throws ConfigError for their errors. */
export function acceptProperties({ disk, logger }: Host, properties: Properties): void {
  const { errors, warnings } = checkProperties(properties, (path) => disk.exists(path))
  if (errors.length > 0) throw new ConfigError(errors.join('; '))
  const split = splitClusterFinding(properties, () => !isFormatted(disk, new BrokerConfig(properties)))
  for (const warning of warnings) logger.warn(warning)
  // The rule for the start reports the error.
  if (split !== null && !split.isError) logger.warn(split.message)
}

/** Turns the errors of the broker's parts into ConfigError, and returns any other error as it is. */
export function startError(error: unknown): unknown {
  if (error instanceof RestoreError) return new ConfigError(`the restore has failed: ${error.message}`)
  return error instanceof ListenerError || error instanceof RegistrationError || error instanceof KeyUnavailable
    ? new ConfigError(error.message)
    : error
}
