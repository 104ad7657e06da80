// The Node versions that Milena runs on, as `engines` in package.json states them. The command has the same check in
// cli/milena.mjs, where it runs before any module is loaded.

/** The first supported minor version of each major version that is supported only in part. */
const FIRST_MINOR: Readonly<Record<number, number>> = { 22: 18, 23: 8 }

/** Throws on an older Node, where the broker would fail in misleading ways, for example with EADDRINUSE. */
export function checkNodeVersion(version: string): void {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major >= 22 && minor >= (FIRST_MINOR[major] ?? 0)) return
  throw new Error(`Milena requires Node 22.18 or later (on Node 23: 23.8 or later), but this is v${version}`)
}
