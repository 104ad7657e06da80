// Verifies audit records in the order of the topic. It finds records that were changed, removed, inserted or reordered.
// The hashes are not keyed: a chain that was rewritten up to its end, or cut at an end, shows only in a comparison with
// an earlier report that is kept elsewhere.

import { type Link, parseRecord } from './record.ts'

export interface AuditChain {
  readonly node: number
  readonly chain: string
  /** Above 0 if retention has deleted the chain's first records, or they were not read. */
  readonly firstSequence: number
  readonly lastSequence: number
  readonly lastHash: string
}

export interface AuditReport {
  readonly isIntact: boolean
  /** Without the repetitions that a broker writes when it does not know whether a write succeeded. */
  readonly recordCount: number
  readonly chains: readonly AuditChain[]
  /** The first 100, each with its line number. */
  readonly problems: readonly string[]
}

const MAX_PROBLEMS = 100

interface Chain {
  readonly first: Link
  last: Link
  /** By sequence number, to tell a repetition from a different record in the same place. */
  readonly hashes: Map<number, string>
}

/** `lines`: the values of the records in `__milena_audit`. Empty lines are skipped. */
export async function verifyAuditLog(lines: Iterable<string> | AsyncIterable<string>): Promise<AuditReport> {
  const chains = new Map<string, Chain>()
  const problems: string[] = []
  let lineNumber = 0
  for await (const line of lines) {
    lineNumber++
    if (line.trim() === '') continue
    const link = parseRecord(line.trim())
    const problem = typeof link === 'string' ? link : extend(chains, link)
    if (problem !== null && problems.length < MAX_PROBLEMS) problems.push(`line ${lineNumber}: ${problem}`)
  }
  const all = [...chains.values()]
  return {
    isIntact: problems.length === 0,
    recordCount: all.reduce((sum, { hashes }) => sum + hashes.size, 0),
    chains: all.map(({ first, last }) => ({
      node: first.node,
      chain: first.chain,
      firstSequence: first.sequence,
      lastSequence: last.sequence,
      lastHash: last.hash,
    })),
    problems,
  }
}

/** Adds a record to its chain. Returns what is wrong with it, or null. */
function extend(chains: Map<string, Chain>, link: Link): string | null {
  const { node, sequence, hash } = link
  const key = `${node}/${link.chain}`
  const chain = chains.get(key)
  if (chain === undefined) {
    chains.set(key, { first: link, last: link, hashes: new Map([[sequence, hash]]) })
    return null
  }
  const { last, hashes } = chain
  const known = hashes.get(sequence)
  if (known !== undefined) return known === hash ? null : `node ${node} has two different records ${sequence}`
  if (sequence < last.sequence) return `record ${sequence} of node ${node} comes after record ${last.sequence}`
  hashes.set(sequence, hash)
  chain.last = link
  if (sequence > last.sequence + 1) return `node ${node} lacks the records ${last.sequence + 1} to ${sequence - 1}`
  return link.previous === last.hash ? null : `record ${sequence} of node ${node} does not follow the one before it`
}
