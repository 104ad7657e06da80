// The changes that would make a cluster match a resource file. The command and a starting node make them through the
// same Kafka requests and REST routes as any other client, so they are authorized and audited alike.

import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { ResourceFile } from './file.ts'
import { Mistakes, type Path } from './mistakes.ts'

export interface RestApi {
  /** The project that has the queues, and in which users get their roles. */
  readonly projectId: string
  /** An error response rejects with an error that has its `status`. */
  call<Body>(method: string, path: string, body?: object): Promise<Body>
}

/** Each API is opened only if the file needs it. */
export interface Target {
  kafka(): Promise<KafkaClient>
  rest(): Promise<RestApi>
}

export interface Difference {
  readonly field: string
  readonly from: string | null
  readonly to: string
}

/** Only `make` knows a secret. */
export interface Change {
  readonly path: Path
  readonly action: 'create' | 'update'
  readonly type: 'topic' | 'queue' | 'group' | 'schedule' | 'user' | 'scram-user' | 'role' | 'access-key' | 'acl'
  readonly name: string
  readonly differences: readonly Difference[]
  readonly losesRecords?: boolean
  make(): Promise<unknown>
}

export const statusOf = (error: unknown): number | null =>
  error instanceof Error && 'status' in error && typeof error.status === 'number' ? error.status : null

const isRefusal = (error: unknown): error is Error =>
  error instanceof ClientError ? error.kind === 'response' || error.kind === 'invalid' : statusOf(error) !== null

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value))

export const difference = (field: string, from: unknown, to: unknown): Difference => ({
  field,
  from: from === undefined || from === null ? null : textOf(from),
  to: textOf(to),
})

/** The differences of a resource that is created with these fields. */
export const initially = (fields: object): Difference[] =>
  Object.entries(fields).flatMap(([field, value]) => (value === undefined ? [] : difference(field, null, value)))

export function describeChange({ action, type, name, differences }: Change): string {
  const parts = differences.map(({ field, from, to }) => `${field} ${from === null ? '' : `${from} -> `}${to}`)
  return `${action} ${type} ${name}${parts.length === 0 ? '' : `: ${parts.join(', ')}`}`
}

export class Plan {
  /** In the order in which they must be made. */
  readonly changes: Change[] = []
  /** What differs from the file, or may differ, and is left as it is. */
  readonly notes: string[] = []
  readonly mistakes: Mistakes

  constructor(file: ResourceFile) {
    this.mistakes = new Mistakes(file.name, file.lineOf)
  }

  /** A refusal during `step` becomes a mistake at `path`, which may depend on its message. */
  async check(path: Path | ((message: string) => Path), step: () => Promise<unknown>): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.mistakes.add(typeof path === 'function' ? path(error.message) : path, error.message, error)
    }
  }

  /** Resolves to false if the change is refused, which becomes a mistake. */
  async make({ path, action, type, name, make }: Change): Promise<boolean> {
    try {
      await make()
      return true
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.mistakes.add(path, `cannot ${action} the ${type} ${name}: ${error.message}`, error)
      return false
    }
  }
}
