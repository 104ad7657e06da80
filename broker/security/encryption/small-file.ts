// Reads the small text files that hold master keys or a token.

import { type ConfigFileHost, readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'

const MAX_SIZE = 64 * 1024

/** `property` names the setting in the error. Throws KeyUnavailable. */
export function readSmallFile(host: ConfigFileHost, property: string, path: string): string {
  try {
    return readConfigFile(host, path, MAX_SIZE).toString()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new KeyUnavailable(`${property} cannot be read: ${error.message}`)
  }
}
