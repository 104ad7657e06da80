// A microtask runs when the current callback returns, before any other event.

/** Captured at load time, because a test framework such as Jest may replace the global while a broker runs. */
export const { queueMicrotask } = globalThis
