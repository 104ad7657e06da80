// A thread (host/thread.ts) on Node's worker threads.

import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import type { Thread, ThreadOptions } from '../thread.ts'
import { clearInterval, setInterval } from './globals.ts'

const MIB = 1024 * 1024
const HEAP_CHECK_INTERVAL_MS = 50

/** Plain JavaScript as text, because it has to run alike from the source, the package and a bundle. */
const MAIN = `
const { parentPort, workerData } = require('node:worker_threads')
process.on('unhandledRejection', (error) => { throw error })
import(workerData).then(({ serve }) => {
  const respond = serve({ now: () => Date.now(), monotonic: () => performance.now() })
  parentPort.on('message', async (request) => parentPort.postMessage(await respond(request)))
  parentPort.postMessage('loaded')
})
`

export async function startThread<Request, Response>(options: ThreadOptions): Promise<Thread<Request, Response>> {
  const thread = new RealThread<Request, Response>(options)
  await thread.nextMessage()
  return thread
}

class RealThread<Request, Response> implements Thread<Request, Response> {
  readonly #worker: Worker
  readonly #maxHeapSize: number
  #waiting: PromiseWithResolvers<Response> | undefined
  #failure: Error | undefined

  constructor({ base, module, maxHeapSize }: ThreadOptions) {
    this.#maxHeapSize = maxHeapSize
    this.#worker = new Worker(MAIN, {
      eval: true,
      execArgv: [],
      workerData: new URL(module, base.startsWith('file:') ? base : pathToFileURL(base)).href,
      resourceLimits: { maxOldGenerationSizeMb: maxHeapSize / MIB, maxYoungGenerationSizeMb: 16 },
    })
    this.#worker
      .on('message', (response) => this.#waiting?.resolve(response))
      .on('error', (error: Error) => this.#fail(error))
      .on('exit', (code) => this.#fail(new Error(`the thread has exited with code ${code}`)))
      .unref()
  }

  get isAlive(): boolean {
    return this.#failure === undefined
  }

  async call(request: Request): Promise<Response> {
    if (this.#failure !== undefined) throw this.#failure
    this.#worker.postMessage(request)
    const checking = setInterval(() => this.#checkHeap(), HEAP_CHECK_INTERVAL_MS).unref()
    return await this.nextMessage().finally(() => clearInterval(checking))
  }

  nextMessage(): Promise<Response> {
    this.#waiting = Promise.withResolvers()
    return this.#waiting.promise
  }

  async stop(reason: Error): Promise<void> {
    this.#fail(reason)
    await this.#worker.terminate()
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#waiting?.reject(error)
  }

  /**
   * V8 ignores a thread's `resourceLimits` in a process that was started with --max-old-space-size. It then collects
   * later too, so this check leaves room for garbage.
   */
  #checkHeap(): void {
    this.#worker.getHeapStatistics().then(
      async ({ used_heap_size: size }) => {
        if (size > 2 * this.#maxHeapSize) await this.stop(new Error('the thread is out of memory'))
      },
      (error) => this.#fail(error),
    )
  }
}
