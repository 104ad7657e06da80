// The URL of the current view. It is in the fragment, `#/topics/orders?from=5`, which needs nothing from a proxy.

import { signal } from '@preact/signals'
import { type Query, queryString } from './http.ts'

export type Params = Readonly<Record<string, string>>

function read() {
  const [, path, search] = /^#?([^?]*)\??(.*)$/s.exec(location.hash)!
  return { path: path || '/', query: new URLSearchParams(search) }
}

/** A component that reads it is rendered again when it changes. */
export const here = signal(read())

addEventListener('hashchange', () => {
  here.value = read()
})

/** For a link: href(path`/topics/${name}`, { from: 5 }). */
export const href = (path: string, query?: Query): string => `#${path}${queryString(query)}`

/** `target` comes from `href`. */
export function navigate(target: string, { replace = false } = {}): void {
  history[replace ? 'replaceState' : 'pushState'](null, '', target)
  here.value = read()
}

export const queryParam = (name: string, fallback = ''): string => here.value.query.get(name) ?? fallback

/** Changes parameters of the current URL without a history entry. Null or an empty value removes one. */
export function setQuery(changes: Query): void {
  const { path, query } = here.peek()
  const kept = Object.fromEntries([...query.keys()].map((name) => [name, query.getAll(name)]))
  navigate(href(path, { ...kept, ...changes }), { replace: true })
}

/** `pattern` has parameters as `:name`; a last one can be optional, as `:name?`, and is then empty when absent. */
export function matchPath(pattern: string, path: string): Params | null {
  const [expected, given] = [pattern, path].map((text) => text.split('/').filter((part) => part !== ''))
  if (given!.length > expected!.length) return null
  const params: Record<string, string> = {}
  for (const [index, part] of expected!.entries()) {
    const value = given![index]
    if (!part.startsWith(':')) {
      if (part !== value) return null
    } else if (value === undefined && !part.endsWith('?')) return null
    else params[part.replace(/^:|\?$/g, '')] = decode(value ?? '')
  }
  return params
}

/** Unlike decodeURIComponent, URLSearchParams accepts a stray percent sign. */
const decode = (text: string): string =>
  new URLSearchParams(`v=${text.replace(/[+&]/g, encodeURIComponent)}`).get('v') ?? ''
