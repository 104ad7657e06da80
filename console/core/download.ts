// Saves data that the page holds as a file. A plain link could not carry the token.

/** Long enough for the browser to have started reading the data. */
const REVOKE_AFTER_MS = 60_000

export function download(fileName: string, parts: BlobPart[], type = 'application/octet-stream'): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob(parts, { type }))
  link.download = fileName
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), REVOKE_AFTER_MS)
}
