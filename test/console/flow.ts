// What a file of flows/ gets. It exports `flow`:
//
//   export const flow: Flow = async ({ broker, visit, step }) => {
//     const admin = await visit('admin', '/topics')
//     await step('creates a topic', async () => {
//       await admin.page.getByRole('button', { name: 'Create topic' }).click()
//       await admin.inspect('create')
//     })
//   }
//
// All flows share one broker, so each names its resources and users after itself.

import type { TestBroker } from './broker.ts'
import type { Visitor } from './visitor.ts'

export interface FlowTools {
  readonly broker: TestBroker
  /** Opens a view in a new window, logged in unless the user is null. `url` replaces the broker's, for a proxy. */
  visit(user: string | null, path: string, url?: string): Promise<Visitor>
  /** One check. It fails if `run` rejects or a visitor has recorded a fault; a rejection also ends the flow. */
  step(name: string, run: () => Promise<unknown>): Promise<void>
}

export type Flow = (tools: FlowTools) => Promise<void>
