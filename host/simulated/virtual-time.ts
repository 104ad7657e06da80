// Events in the order of their virtual time, and of their scheduling where that is equal.

export interface SimulatedEvent {
  readonly timeMs: number
  readonly sequence: number
  /** null when cancelled. The event stays in the heap and is skipped. */
  run: (() => void) | null
}

/** The interface to the simulation's time (simulation.ts). */
export interface VirtualTime {
  readonly verifies: boolean
  /** Virtual milliseconds since the start. */
  readonly nowMs: number
  /** Counts the event-loop iterations. */
  readonly turn: number
  schedule(delayMs: number, run: () => void): SimulatedEvent
  /** Runs after the last event of the current event-loop iteration. */
  endOfTurn(run: () => void): void
}

export function isBefore(a: SimulatedEvent, b: SimulatedEvent): boolean {
  return a.timeMs < b.timeMs || (a.timeMs === b.timeMs && a.sequence < b.sequence)
}
