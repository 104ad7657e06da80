// The Node versions that Milena runs on, as `engines` in package.json states them. The command has the same check in
// cli/milena.mjs, where it runs before any module is loaded.

/** It has added `zlib.crc32c`. */
const FIRST = { major: 26, minor: 14 }

/** Throws on an older Node, where the broker would fail in misleading ways. */
export function checkNodeVersion(version: string): void {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major > FIRST.major || (major === FIRST.major && minor >= FIRST.minor)) return
  throw new Error(`Milena requires Node ${FIRST.major}.${FIRST.minor} or later, but this is v${version}`)
}
