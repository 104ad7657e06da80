// Small files that the configuration names: key stores, credentials, keys.

import { DiskError, withFile } from './disk.ts'
import type { Host } from './host.ts'

export type ConfigFileHost = Pick<Host, 'disk' | 'configDisk'>

/** The whole file. Throws DiskError, also if it is larger than `maxSize` bytes. */
export function readConfigFile({ disk, configDisk = disk }: ConfigFileHost, path: string, maxSize: number): Buffer {
  return withFile(configDisk, path, 'read', (file) => {
    const size = file.size()
    if (size > maxSize) throw new DiskError('failed', path, `has ${size} bytes; the limit is ${maxSize}`)
    const bytes = Buffer.alloc(size)
    return bytes.subarray(0, file.readSync(bytes, 0))
  })
}
