// Named loggers on top of one writer. As in Kafka (log4j), the dots in their names form a tree. A logger without a
// level of its own inherits that of its nearest ancestor with one, and finally that of `root`:
//
//   root                             INFO
//   └─ org.apache.kafka              WARN, set
//      └─ org.apache.kafka.…Group…   WARN, inherited: rebalances are not logged
//
// Events are filtered here. The writer's level is set to the most verbose level of any logger.

import { type LogFields, type Logger, type LogLevel, logLevels } from '../host.ts'

export const ROOT = 'root'

export class Loggers {
  readonly #writer: Logger
  readonly #writerLevel: LogLevel
  readonly #byName: ReadonlyMap<string, NamedLogger>
  readonly #own = new Map<string, LogLevel>()

  /** Creates a logger for each name, and `root`, which starts at the writer's level. */
  constructor(writer: Logger, names: readonly string[]) {
    this.#writer = writer
    this.#writerLevel = writer.level
    this.#byName = new Map([ROOT, ...names].map((name) => [name, new NamedLogger(name, writer)]))
    this.set(ROOT, writer.level)
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  named(name: string): NamedLogger {
    const logger = this.#byName.get(name)
    if (logger === undefined) throw new Error(`there is no logger ${name}`)
    return logger
  }

  /** A level of null makes the logger inherit its level, which `root` cannot do. */
  set(name: string, level: LogLevel | null): void {
    if (level !== null) {
      this.#own.set(name, level)
      if (rank(level) < rank(this.#writer.level)) this.#writer.level = level
    } else if (name !== ROOT) this.#own.delete(name)
    for (const logger of this.#byName.values()) logger.level = this.#levelOf(logger.name)
  }

  [Symbol.iterator](): IterableIterator<NamedLogger> {
    return this.#byName.values()
  }

  /** Restores the writer's level, because others may use the writer later. */
  close(): void {
    this.#writer.level = this.#writerLevel
  }

  #levelOf(name: string): LogLevel {
    for (let above = name; above !== ''; above = above.slice(0, Math.max(0, above.lastIndexOf('.')))) {
      const own = this.#own.get(above)
      if (own !== undefined) return own
    }
    return this.#own.get(ROOT)!
  }
}

/** A logger whose lines carry its name in the field `logger`. */
export class NamedLogger implements Logger {
  readonly name: string
  /** Whether `debug` writes anything. A plain field, for callers that would have to gather the fields first. */
  isDebug = false
  readonly #writer: Logger
  #level: LogLevel = 'info'

  /** @internal Only Loggers creates these, and sets their level. */
  constructor(name: string, writer: Logger) {
    this.name = name
    this.#writer = writer
  }

  get level(): LogLevel {
    return this.#level
  }

  set level(level: LogLevel) {
    this.#level = level
    this.isDebug = this.#passes('debug')
  }

  debug(message: string, fields?: LogFields): void {
    if (this.isDebug) this.#writer.debug(message, { ...fields, logger: this.name })
  }

  info(message: string, fields?: LogFields): void {
    if (this.#passes('info')) this.#writer.info(message, { ...fields, logger: this.name })
  }

  warn(message: string, fields?: LogFields): void {
    if (this.#passes('warn')) this.#writer.warn(message, { ...fields, logger: this.name })
  }

  error(message: string, fields?: LogFields): void {
    if (this.#passes('error')) this.#writer.error(message, { ...fields, logger: this.name })
  }

  #passes(level: LogLevel): boolean {
    return rank(level) >= rank(this.#level)
  }
}

const rank = (level: LogLevel) => logLevels.indexOf(level)
