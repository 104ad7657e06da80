// Hooks that load data and run actions, with their loading and error states.

import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import { ApiError } from './http.ts'

export interface Resource<Data> {
  /** The latest result. It stays while the next one loads, and when a refresh fails for a passing reason. */
  readonly data: Data | undefined
  readonly error: unknown
  /** False during polls. */
  readonly isLoading: boolean
  reload(): void
}

const isRefusal = (error: unknown): boolean => error instanceof ApiError && error.status >= 400 && error.status < 500

/** Resolves after `ms`, and only once the tab is visible; at once when the signal aborts. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    let isDue = false
    const check = () => {
      if (!signal.aborted && (!isDue || document.hidden)) return
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', check)
      signal.removeEventListener('abort', check)
      resolve()
    }
    const timer = setTimeout(() => {
      isDue = true
      check()
    }, ms)
    document.addEventListener('visibilitychange', check)
    signal.addEventListener('abort', check)
    check()
  })
}

/** Calls `load` at first, when an input changes, and `pollMs` after each result while the tab is visible. */
export function useResource<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  inputs: readonly unknown[],
  { pollMs }: { pollMs?: number } = {},
): Resource<Data> {
  const [state, setState] = useState<Omit<Resource<Data>, 'reload'>>({ data: undefined, error: null, isLoading: true })
  const [reloads, setReloads] = useState(0)
  const latestLoad = useRef(load)
  latestLoad.current = load

  useEffect(() => {
    const controller = new AbortController()
    const { signal } = controller
    const run = async () => {
      let hasLoaded = false
      setState((old) => ({ ...old, isLoading: true }))
      while (!signal.aborted) {
        try {
          const data = await latestLoad.current(signal)
          if (!signal.aborted) setState({ data, error: null, isLoading: false })
          hasLoaded = true
        } catch (error) {
          if (signal.aborted) return
          const keepsData = hasLoaded && !isRefusal(error)
          setState((old) => ({ data: keepsData ? old.data : undefined, error, isLoading: false }))
          // Each repeated denial would add a record to the audit log.
          if (error instanceof ApiError && error.status === 403) return
        }
        if (pollMs === undefined) return
        await pause(pollMs, signal)
      }
    }
    void run()
    return () => controller.abort()
  }, [...inputs, pollMs, reloads])

  return { ...state, reload: useCallback(() => setReloads((count) => count + 1), []) }
}

export interface Action<Args extends unknown[]> {
  /** Never rejects; resolves to whether the action succeeded. A call while it is busy is ignored. */
  run(...args: Args): Promise<boolean>
  readonly isBusy: boolean
  readonly error: unknown
}

export function useAction<Args extends unknown[]>(perform: (...args: Args) => unknown): Action<Args> {
  const [state, setState] = useState<{ isBusy: boolean; error: unknown }>({ isBusy: false, error: null })
  const isRunning = useRef(false)
  const run = async (...args: Args) => {
    if (isRunning.current) return false
    isRunning.current = true
    setState({ isBusy: true, error: null })
    try {
      await perform(...args)
      setState({ isBusy: false, error: null })
      return true
    } catch (error) {
      setState({ isBusy: false, error })
      return false
    } finally {
      isRunning.current = false
    }
  }
  return { ...state, run }
}
