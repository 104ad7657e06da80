// Reads the variables that say where the service is. The command line reads them with these functions too.

/** Without the line end that a file of variables or a mounted secret leaves. undefined if it is empty. */
export const variable = (name: string): string | undefined => process.env[name]?.trim() || undefined

/**
 * Takes a URL, HOST:PORT or a local port, and returns a URL without a final slash. Throws a TypeError, which does not
 * quote a URL that may hold a password.
 */
export function normalUrl(given: string, example = 'http://127.0.0.1:9292'): string {
  const full = given.includes('://') ? given : `http://${given.replace(/^:?(?=\d+$)/, '127.0.0.1:')}`
  const url = URL.canParse(full) ? new URL(full) : null
  // A password with a slash makes the URL invalid.
  const hasLogin = url === null ? given.includes('@') : url.username !== '' || url.password !== ''
  if (hasLogin) throw new TypeError('the URL must not hold a user or a password')
  if (url !== null && /^https?:$/.test(url.protocol)) return url.origin + url.pathname.replace(/\/+$/, '')
  throw new TypeError(`'${given}' is not valid; write a URL, for example ${example}`)
}

/** Takes a list whose entries are as for `normalUrl`, and returns at least one URL. */
export function normalUrls(list: string): string[] {
  // Splitting could cut a password in two, and an error would quote the first part.
  if (/:\/\/[^/]*@/.test(list)) throw new TypeError('the URL must not hold a user or a password')
  const entries = list.split(/[\s,]+/).filter((entry) => entry !== '')
  if (entries.length === 0) throw new TypeError('the list must have a URL')
  return entries.map((entry) => normalUrl(entry))
}
