// A case of run.ts: what is measured, and how each subject is set up for it.

export interface Load {
  readonly jobCount: number
  readonly body: object
}

/** A new queue, through Milena's library, its REST API, or BullMQ. */
export interface Subject {
  /** Resolves to the id of the job, which is the round's job number `at`. */
  send(body: object, at: number): Promise<string>
  /** Starts a worker. `onDone` is called for each confirmed completion, with the job's id. */
  work(concurrency: number, onDone: (id: string) => void): void
  /** Sends a job, and resolves to its result. */
  call(body: object): Promise<unknown>
  /** Deletes the queue. */
  remove(): Promise<void>
}

export interface Case {
  readonly name: string
  /** A rate must be at least `floor` times BullMQ's, and a time at most. A `ratio` needs no BullMQ, and is at most. */
  readonly unit: 'jobs/s' | 'ms' | 'ratio'
  /** Against BullMQ with `appendfsync always`. */
  readonly floor: number
  /** The case also runs against BullMQ without persistence if this is given. */
  readonly floorWithoutFsync?: number
  readonly measure: (subject: Subject, load: Load) => Promise<number>
  /** What each job's function returns. */
  readonly result?: object
  /** Fields of the REST requests that create the queue and its group. */
  readonly queue?: object
  readonly group?: object
  readonly limits?: object
  /** For the job number `at`: the options of the library's `send`, and the fields of a message in REST. */
  readonly sendOptions?: (at: number) => object
  readonly sendFields?: (at: number) => object
  readonly bullmq?: { readonly workerOptions?: object; readonly jobOptions?: (at: number) => object }
}

const CONCURRENCY = 100

/** 100 callers each send one job at a time, while a worker with a concurrency of 100 finishes them. */
export async function throughput(subject: Subject, { jobCount, body }: Load): Promise<number> {
  const finished = Promise.withResolvers<void>()
  let [sentCount, doneCount] = [0, 0]
  subject.work(CONCURRENCY, () => ++doneCount === jobCount && finished.resolve())
  const call = async () => {
    while (sentCount < jobCount) await subject.send(body, sentCount++)
  }
  const startMs = performance.now()
  await Promise.all([finished.promise, ...Array.from({ length: CONCURRENCY }, call)])
  return (jobCount / (performance.now() - startMs)) * 1000
}
