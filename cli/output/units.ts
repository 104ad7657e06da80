// Counts, sizes and times in words for people.

/** `1 record`, `1,200 records`. */
export function countOf(count: number | bigint, singular: string, plural = `${singular}s`): string {
  return `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${Number(count) === 1 ? singular : plural}`
}

const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

/** `512 B`, `1.5 MiB`. */
export function sizeText(bytes: number | bigint): string {
  const size = Number(bytes)
  const power = Math.min(SIZE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, size)) / 10))
  return `${(size / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${SIZE_UNITS[power]}`
}

/** `2026-03-01T14:05:09Z`, or `never` for a time that is negative or infinite. */
export const timeText = (ms: number): string =>
  new Date(ms < 0 ? Number.NaN : ms).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? 'never'
