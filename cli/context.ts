// What the action of a client command works with: settings, the Kafka client, output, confirmation and interruption.

import type { KafkaClient } from '../client/kafka-client.ts'
import type { Host } from '../host/host.ts'
import type { Surroundings } from './connection/client-file.ts'
import { type CommonOptions, resolveSettings } from './connection/resolve-settings.ts'
import type { Settings } from './connection/settings.ts'
import { CommandFailure, ExitCode } from './failure.ts'
import { Output } from './output/output.ts'
import { onStopSignals } from './signals.ts'

export class Context {
  readonly output = new Output(() => this.#interruption.abort())
  /** The common options and the command's own. Set before its action runs. */
  options: CommonOptions & { readonly dryRun?: boolean; readonly yes?: boolean } = {}
  /** For a command that has printed its result and still has to report a failure. */
  exitCode: ExitCode = ExitCode.OK
  readonly #interruption = new AbortController()
  #handlesSignals = false
  #settings: Promise<Settings> | undefined
  #host: Promise<Host> | undefined
  #kafka: Promise<KafkaClient> | undefined

  get isDryRun(): boolean {
    return this.options.dryRun === true
  }

  get surroundings(): Surroundings {
    return { environment: process.env, warn: (text) => this.output.warn(text) }
  }

  /** From options, environment variables and the profile, without defaults. Rejects with UsageError. */
  settings(): Promise<Settings> {
    this.#settings ??= resolveSettings(this.options, (text) => this.output.warn(text))
    return this.#settings
  }

  host(): Promise<Host> {
    this.#host ??= import('../host/real/host.ts').then(({ realHost }) => realHost({ logLevel: 'error' }))
    return this.#host
  }

  /** The client connects at its first request, and its connections end with the process. */
  kafka(): Promise<KafkaClient> {
    this.#kafka ??= this.openKafka()
    return this.#kafka
  }

  /** A client of its own. It keeps the profile's TLS and login even if `overrides` names another address. */
  async openKafka(overrides: Settings = {}): Promise<KafkaClient> {
    const [host, settings, { kafkaTarget }, { WireClient }] = await Promise.all([
      this.host(),
      this.settings(),
      import('./connection/kafka-target.ts'),
      import('../client/connection/wire-client.ts'),
    ])
    return new WireClient(host, await kafkaTarget(host, { ...settings, ...overrides }, this.surroundings))
  }

  /** For a command that is one step of this one. It uses `client`, asks nothing, and prints no result. */
  forStep(client: KafkaClient): Context {
    const step = new Context()
    step.options = { yes: true }
    step.output.isStep = true
    step.#kafka = Promise.resolve(client)
    step.#settings = Promise.resolve({})
    return step
  }

  /**
   * Asks at a terminal, and throws unless the answer is yes. A script is not asked, and neither is a command with
   * `--yes` or `--dry-run`.
   */
  async confirm(question: string): Promise<void> {
    if (this.options.yes === true || this.isDryRun || !process.stdin.isTTY || !process.stderr.isTTY) return
    this.output.endProgress()
    const { ask } = await import('./output/prompt.ts')
    if (!/^y(es)?$/i.test((await ask(`${question} [y/N]`)).trim())) throw new CommandFailure('nothing was changed')
  }

  /**
   * For a command that waits or follows: is aborted by Ctrl-C, by SIGTERM, and when the standard output closes. After
   * this call the first signal leaves it to the command to end; a second one ends the process.
   */
  interruption(): AbortSignal {
    const abort = () => this.#interruption.abort()
    if (!this.#handlesSignals) onStopSignals(process, () => performance.now(), abort, process.exit)
    this.#handlesSignals = true
    return this.#interruption.signal
  }
}
