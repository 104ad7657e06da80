// The signals that ask the process to end.

/**
 * Ctrl-C under `npm start` arrives twice, from the terminal and handed on by npm; a person who presses it again takes
 * longer.
 */
const echoMs = 500

export interface SignalSource {
  on(signal: 'SIGINT' | 'SIGTERM' | 'SIGHUP' | 'SIGBREAK', run: () => void): unknown
}

/** Calls `stop` at the first signal, `quit` at a second one that is no echo of the first: with the code to end with. */
export function onStopSignals(
  source: SignalSource,
  now: () => number,
  stop: (exitCode: number) => void,
  quit: (exitCode: number) => void,
): void {
  let stoppedAtMs: number | null = null
  const onSignal = (exitCode: number) => () => {
    if (stoppedAtMs === null) {
      stoppedAtMs = now()
      stop(exitCode)
    } else if (now() - stoppedAtMs > echoMs) quit(exitCode)
  }
  // As a shell shows an end by that signal.
  source.on('SIGINT', onSignal(130))
  source.on('SIGTERM', onSignal(143))
  // The terminal has gone. Node forgets that nohup asked to ignore it, so without this the broker would die by it.
  source.on('SIGHUP', onSignal(129))
  // Ctrl-Break on Windows. It is also the only signal that a program there can send to a single process group.
  source.on('SIGBREAK', onSignal(149))
}
