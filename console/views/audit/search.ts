// Searches the audit trail as a series of bounded requests, which can be stopped and continued.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Event, Events } from '../../../service/api/milena/audit/schemas.ts'
import { api } from '../../core/api.ts'
import type { Query } from '../../core/http.ts'
import type { Acl } from '../security/acl.tsx'

export type AuditEvent = Omit<Event, 'acl'> & { readonly acl: Acl | null }

export type Found = Omit<Events, 'events'> & { readonly events: readonly AuditEvent[] }

const MAX_LIMIT = 1000

/** Adds up to `count` older events to `start`, and reports what has been found after each request. */
async function* search(filter: Query, start: Found | null, count: number, signal: AbortSignal): AsyncGenerator<Found> {
  let events = start?.events ?? []
  const wanted = events.length + count
  for (let cursor = start?.cursor; cursor !== null && events.length < wanted; ) {
    const query = { ...filter, cursor, limit: Math.min(MAX_LIMIT, wanted - events.length) }
    const page: Found = await api<Found>('GET', '/milena/v1/audit/events', { query, signal })
    events = [...events, ...page.events]
    cursor = page.cursor
    yield { ...page, events }
  }
}

/** Searches for `count` events when it is mounted. */
export function useSearch(filter: Query, count: number) {
  const [state, setState] = useState({ found: null as Found | null, isRunning: true, error: null as unknown })
  const running = useRef<AbortController | null>(null)
  const stop = () => running.current?.abort()
  const more = async () => {
    running.current = new AbortController()
    const { signal } = running.current
    setState((old) => ({ ...old, isRunning: true, error: null }))
    try {
      for await (const found of search(filter, state.found, count, signal)) setState((old) => ({ ...old, found }))
      setState((old) => ({ ...old, isRunning: false }))
    } catch (error) {
      setState((old) => ({ ...old, isRunning: false, error: signal.aborted ? null : error }))
    }
  }
  useEffect(() => {
    void more()
    return stop
  }, [])
  return { ...state, more, stop }
}
