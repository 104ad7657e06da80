// The Node versions that Milena runs on, as `engines` in package.json states them. The command has the same check in
// cli/milena.mjs, where it runs before any module is loaded.

const FIRST_MAJOR = 26

/** Throws on an older Node, where the broker would fail in misleading ways. */
export function checkNodeVersion(version: string): void {
  if (Number.parseInt(version, 10) >= FIRST_MAJOR) return
  throw new Error(`Milena requires Node ${FIRST_MAJOR} or later, but this is v${version}`)
}
