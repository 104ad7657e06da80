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

/** Text is UTF-8, unless its byte order mark says UTF-16, as PowerShell writes it. */
export function encodingOf(start: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const mark = start.toString('hex', 0, 2)
  return mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
}

/** Drops the byte order mark. Bytes that are not of the encoding become U+FFFD. */
export const decodeBytes = (bytes: Buffer): string => new TextDecoder(encodingOf(bytes)).decode(bytes)
