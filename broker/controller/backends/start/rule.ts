// Whether a node's directories may start, and how. The first case that applies decides. The manual's table in
// docs/reference/start.md is generated from the cases.
//
// A start asks several times, as it learns more: before it writes or contacts anything, when it needs the id for new
// directories, and when the directories are open. A voter gets its place in the quorum before its second question, by
// voters/rule.ts.

import type { Case, Step } from './case.ts'
import { CONTROLLERS_CASES, OWN_LOG_CASES } from './controller-cases.ts'
import { ETCD_CASES } from './etcd-cases.ts'
import type { NodeFacts, Store } from './facts.ts'
import { JOINING_CASE, NEW_NODE_CASES } from './new-node-cases.ts'
import { NODE_CASES } from './node-cases.ts'

export const CASES = {
  node: [JOINING_CASE, ...NODE_CASES, ...NEW_NODE_CASES],
  'own log': OWN_LOG_CASES,
  controllers: CONTROLLERS_CASES,
  etcd: ETCD_CASES,
} as const

export type StartStep = Step<(typeof CASES)[keyof typeof CASES][number]['name'] | 'store unread'>

/** `store` is null until the node has asked it. */
export function decideStart(node: NodeFacts, store: Store | null): StartStep {
  const early = firstOf(CASES.node, node, null)
  if (early !== null) return early
  if (store === null) return { name: 'store unread', action: 'read', message: '' }
  // The last case for each store always applies.
  if (store.kind === 'own log') return firstOf(OWN_LOG_CASES, node, store)!
  if (store.kind === 'controllers') return firstOf(CONTROLLERS_CASES, node, store)!
  return firstOf(ETCD_CASES, node, store)!
}

function firstOf<Found, Name extends string>(
  cases: readonly (Case<Found> & { readonly name: Name })[],
  node: NodeFacts,
  store: Found,
): Step<Name> | null {
  const found = cases.find(({ applies }) => applies(node, store))
  if (found === undefined) return null
  return { name: found.name, action: found.action, message: '', ...found.explain?.(node, store) }
}
