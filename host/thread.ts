// A worker thread, for work on untrusted input that must neither hold the event loop nor exhaust the process's heap.

export interface ThreadOptions {
  /** The caller's `import.meta.url`, which is a path in a CommonJS bundle. */
  readonly base: string
  /**
   * The path of the thread's module, relative to `base`. The module exports `serve(clock)`, which returns an
   * asynchronous function from a request to its response. Both are copied by structured cloning.
   */
  readonly module: string
  readonly maxHeapSize: number
}

/** A thread does not keep the process alive. */
export interface Thread<Request, Response> {
  /** False once the thread has failed or was stopped. */
  readonly isAlive: boolean
  /** One call at a time. Rejects only if the thread ends: by an exception, at its heap limit, or by `stop`. */
  call(request: Request): Promise<Response>
  /** Interrupts the call in progress, which rejects with `reason`. Resolves when the thread has ended. */
  stop(reason: Error): Promise<void>
}

/** Resolves when the module is loaded. */
export type StartThread = <Request, Response>(options: ThreadOptions) => Promise<Thread<Request, Response>>
