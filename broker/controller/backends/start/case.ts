// One row of the rule for a start, and the step that it yields.

import { StorageFault } from '../../../../storage/storage-fault.ts'
import { RegistrationError } from '../../../metadata/broker-lifecycle.ts'
import type { NodeFacts } from './facts.ts'

/** `read` is no outcome: the caller has to read more of the store, and ask again. */
export type Action = 'create' | 'join' | 'import' | 'move' | 'wait' | 'refuse' | 'read'

/** With a path, the message continues a sentence that begins with that path. */
export interface Explanation {
  readonly path?: string
  readonly message: string
}

export interface Case<Found> {
  readonly name: string
  readonly action: Action
  /** For the manual. */
  readonly when: string
  readonly applies: (node: NodeFacts, store: Found) => boolean
  /** For the operator, if the node waits or refuses. */
  readonly explain?: (node: NodeFacts, store: Found) => Explanation
}

export interface Step<Name extends string = string> extends Explanation {
  readonly name: Name
  readonly action: Action
}

export const refusalError = ({ path, message }: Explanation): Error =>
  path === undefined ? new RegistrationError(message) : new StorageFault(path, message)
