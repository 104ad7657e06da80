// The key of the MACs in records: signed de-duplication ids, and the signatures of forwarded dead letters.

import { ABSENT, catalogKind, put } from '../../broker/coordinator/catalog/entries.ts'
import type { QueueNode } from './context.ts'

/** The cluster has one. It is never replaced, because the MACs in the logs would no longer count. */
const SECRETS = catalogKind<{ readonly format: 1; readonly secret: string }>('deduplication-secret')
const SECRET_KEY = 'secret'

/** Its first use creates it. */
export async function recordSecret({ services: { catalog, host } }: QueueNode): Promise<string> {
  for (;;) {
    const entry = catalog.get(SECRETS, SECRET_KEY)
    if (entry !== undefined) return entry.value.secret
    const secret = Buffer.from(host.random.fill(new Uint8Array(16))).toString('hex')
    // After a conflict, this node's view has the secret of the node that was first.
    await catalog.write([put(SECRETS, SECRET_KEY, { format: 1, secret }, ABSENT)])
  }
}
