// A broker in a process of its own, on the same port and data through all its lives.

import { type LaunchOptions, MilenaProcess } from '../harness/milena-process.ts'

export class BrokerProcess {
  readonly #directory: string
  readonly #settings: readonly string[]
  readonly #options: LaunchOptions
  #process: MilenaProcess | null = null
  port = 0

  constructor(directory: string, settings: readonly string[] = [], options: LaunchOptions = {}) {
    this.#options = options
    this.#directory = directory
    this.#settings = settings
  }

  /** What the latest process has printed. */
  get output(): string {
    return this.#process?.output ?? ''
  }

  async start(): Promise<void> {
    const words = [
      'serve',
      ...(this.#settings.some((one) => one.startsWith('listeners=')) ? [] : ['--listen', `127.0.0.1:${this.port}`]),
      '--data',
      this.#directory,
      'log.segment.bytes=1048576',
      'group.initial.rebalance.delay.ms=0',
      ...this.#settings,
    ]
    this.#process = new MilenaProcess(words, this.#options)
    this.port = (await this.#process.ready()).port
  }

  /** It stands still, or goes on. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process?.kill(signal)
  }

  async kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await this.#process?.stop(signal)
  }
}
