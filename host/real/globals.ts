// Node's timers, captured at load time because a test may install fake ones while its broker runs.

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = globalThis
