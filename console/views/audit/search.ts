// Searches the audit trail as a series of bounded requests, which can be stopped and continued.

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Event, Events } from '../../../service/api/milena/audit/schemas.ts'
import { api } from '../../core/api.ts'
import type { Query } from '../../core/http.ts'
import type { Acl } from '../security/acl.tsx'

export type AuditEvent = Omit<Event, 'acl'> & { readonly acl: Acl | null }

export type Found = Omit<Events, 'events'> & { readonly events: readonly AuditEvent[] }

const MAX_LIMIT = 1000
/** A trail of nothing but repetitions never fills a page, so a search that folds them pauses after these requests. */
const MAX_FOLDING_REQUESTS = 10

/** Counts the events of the next page that repeat known ones towards those. */
function joined(known: readonly AuditEvent[], older: readonly AuditEvent[]): AuditEvent[] {
  const events = [...known]
  for (const event of older) {
    const { repetitions: more } = event
    const index = more === undefined ? -1 : events.findIndex(({ repetitions }) => repetitions?.key === more.key)
    const newest = events[index]
    if (more === undefined || newest?.repetitions === undefined) events.push(event)
    else events[index] = { ...newest, repetitions: { ...more, count: newest.repetitions.count + more.count } }
  }
  return events
}

/** Adds up to `count` older events to `start`, and reports what has been found after each request. */
async function* search(filter: Query, start: Found | null, count: number, signal: AbortSignal): AsyncGenerator<Found> {
  let events = start?.events ?? []
  let labels = start?.queue_labels
  const wanted = events.length + count
  const isFolded = filter['fold'] === true
  const isFiltered = Object.entries(filter).some(([name, value]) => name !== 'fold' && value)
  let requestsLeft = isFolded && !isFiltered ? MAX_FOLDING_REQUESTS : Number.POSITIVE_INFINITY
  for (let cursor = start?.cursor; cursor !== null && events.length < wanted && requestsLeft > 0; requestsLeft--) {
    // Repetitions of known events count towards a page's limit, and must not use it up.
    const limit = Math.min(MAX_LIMIT, isFolded ? wanted : wanted - events.length)
    const page: Found = await api<Found>('GET', '/milena/v1/audit/events', {
      query: { ...filter, cursor, limit },
      signal,
    })
    events = joined(events, page.events)
    labels = { ...labels, ...page.queue_labels }
    cursor = page.cursor
    yield { ...page, events, queue_labels: labels }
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
