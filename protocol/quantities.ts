// Durations and sizes as people write them on the command line, in a resource file and in the console.

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5 }
const DURATION_PART = /(\d+(?:\.\d+)?) ?(ms|[smhdw]) ?/gy
const SIZE = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i)?)?b?$/i

/** `0`, `500ms`, `30s` or `1h30m`, in milliseconds; NaN for other text. */
export function parseDuration(typed: string): number {
  const text = typed.trim()
  if (text === '0') return 0
  if (text === '' || text.replace(DURATION_PART, '') !== '') return Number.NaN
  const parts = [...text.matchAll(DURATION_PART)]
  return safeInteger(parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit!]!, 0))
}

/** `1024`, `50MB` or `1.5GiB`, in bytes; NaN for other text. K to T are powers of 1000, and Ki to Ti of 1024. */
export function parseSize(text: string): number {
  const [, count, prefix = ' ', binary] = SIZE.exec(text) ?? []
  return safeInteger(Number(count) * (binary ? 1024 : 1000) ** ' kmgt'.indexOf(prefix.toLowerCase()))
}

const safeInteger = (value: number): number => (value <= Number.MAX_SAFE_INTEGER ? Math.round(value) : Number.NaN)

/** In the largest unit that is exact, so that `parseDuration` gives the same number. */
export function exactDuration(ms: number): string {
  const unit = ['d', 'h', 'm', 's'].find((one) => ms % UNIT_MS[one]! === 0) ?? 'ms'
  return ms === 0 ? '0' : `${ms / UNIT_MS[unit]!}${unit}`
}

/** The same for `parseSize`. */
export function exactSize(size: number): string {
  if (size === 0 || size % 1024 !== 0) return String(size)
  return size % 1024 ** 2 === 0 ? `${size / 1024 ** 2}MiB` : `${size / 1024}KiB`
}
