// The types of bundle.mjs.

export interface ConsoleFile {
  readonly name: string
  /** The hash of the uncompressed contents. */
  readonly hash: string
  readonly gzipBase64: string
}

export function bundleConsole(): Promise<readonly ConsoleFile[]>
