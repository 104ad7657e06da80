// Runs when the callback at hand ends, before anything else does.

/** As it is when this is loaded: a test may put one of its own in its place while its broker runs, as Jest does. */
export const { queueMicrotask } = globalThis
