// Log events kept for assertions.

import type { LogFields, Logger, LogLevel } from '../host.ts'
import { logLine } from '../logging/log-line.ts'

export interface LogEvent {
  readonly timeMs: number
  readonly level: LogLevel
  readonly message: string
  readonly fields: LogFields
}

export class SimulatedLogger implements Logger {
  readonly events: LogEvent[] = []
  /** Has no effect here, because a broker's own loggers do the filtering (host/logging/loggers.ts). */
  level: LogLevel = 'info'
  /** Lets a test merge the logs of machines whose clocks differ. */
  onEvent: ((event: LogEvent) => void) | null = null
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  debug(message: string, fields?: LogFields): void {
    this.#add('debug', message, fields)
  }

  info(message: string, fields?: LogFields): void {
    this.#add('info', message, fields)
  }

  warn(message: string, fields?: LogFields): void {
    this.#add('warn', message, fields)
  }

  error(message: string, fields?: LogFields): void {
    this.#add('error', message, fields)
  }

  /** The events as the real logger would have written them. */
  lines(): string[] {
    return this.events.map((event) => logLine(event.timeMs, event.level, event.message, event.fields))
  }

  #add(level: LogLevel, message: string, fields: LogFields = {}): void {
    const event = { timeMs: this.#now(), level, message, fields }
    this.events.push(event)
    this.onEvent?.(event)
  }
}
