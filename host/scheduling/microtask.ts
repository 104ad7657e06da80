// A microtask runs when the current callback returns, before any other event.

/** Captured at load time, because a test framework such as Jest may replace the global while a broker runs. */
export const { queueMicrotask } = globalThis

const { nextTick } = process
const settled = Promise.resolve()

/** Node runs a tick that a microtask has queued only when no microtask is left. */
export function afterMicrotasks(run: () => void): void {
  void settled.then(() => nextTick(run))
}
