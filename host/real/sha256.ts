// For modules that every broker loads: node:crypto adds 3.4 MB and 8 ms to start-up, so it is loaded on first use.

let crypto: typeof import('node:crypto') | null = null

/** The digest of the text's UTF-8, in hex. */
export function sha256(text: string): string {
  crypto ??= process.getBuiltinModule('node:crypto')
  return crypto.hash('sha256', text)
}
