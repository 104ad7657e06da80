// The URL of the current view. It is in the fragment, `#/topics/orders?from=5`, which needs nothing from a proxy.

import { signal } from '@preact/signals'
import { useLayoutEffect } from 'preact/hooks'
import { type Query, queryString } from './http.ts'

export type Params = Readonly<Record<string, string>>

function read() {
  const [, path, search] = /^#?([^?]*)\??(.*)$/s.exec(location.hash)!
  return { path: path || '/', query: new URLSearchParams(search) }
}

/** A component that reads it is rendered again when it changes. */
export const here = signal(read())

let unsavedCount = 0

/** While `isUnsaved`, the user is asked before the view or the page is left. */
export function useUnsavedChanges(isUnsaved: boolean): void {
  useLayoutEffect(() => {
    if (!isUnsaved) return
    unsavedCount++
    return () => void unsavedCount--
  }, [isUnsaved])
}

/** Shows the view of the new URL, or goes back to `oldUrl` if the user wants to keep unsaved changes. */
function follow(oldUrl: string): void {
  const isAsked = unsavedCount > 0 && read().path !== here.peek().path
  if (isAsked && !confirm('Leave, and discard the changes that are not saved?')) history.pushState(null, '', oldUrl)
  else here.value = read()
}

addEventListener('hashchange', ({ oldURL }) => follow(oldURL))
addEventListener('beforeunload', (event) => unsavedCount > 0 && event.preventDefault())

/** For a link: href(path`/topics/${name}`, { from: 5 }). */
export const href = (path: string, query?: Query): string => `#${path}${queryString(query)}`

/** `target` comes from `href`. */
export function navigate(target: string, { replace = false } = {}): void {
  const oldUrl = location.href
  history[replace ? 'replaceState' : 'pushState'](null, '', target)
  if (replace) here.value = read()
  else follow(oldUrl)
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
