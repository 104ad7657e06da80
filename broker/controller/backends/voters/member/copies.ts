// What a voter concludes from the fingerprints of all members' data. etcd has no checksums in its database, and a
// member whose data has changed goes on voting and serving it.

export interface Fingerprint {
  /** At which this member has applied the same write as the others. */
  readonly revision: string
  readonly compactRevision: string
  readonly hash: string
}

export type Verdict =
  | { readonly is: 'equal' | 'inconclusive' }
  /** With `witnessId`, this voter may take a new copy, and that voter has the majority's. */
  | { readonly is: 'different'; readonly detail: string; readonly witnessId: number | null }

/** The key in which a voter says how the copies differ. Its value is empty while they are equal. */
export const comparisonKey = (nodeId: number): string => `/milena-comparisons/${nodeId}`

/** `copies` has every voter, with null for one that does not serve. */
export function judge(ownId: number, copies: ReadonlyMap<number, Fingerprint | null>): Verdict {
  const known = [...copies].flatMap(([id, copy]) => (copy === null ? [] : { id, ...copy })).sort((a, b) => a.id - b.id)
  const isOvertaken = known.some((a) =>
    known.some((b) => a.revision === b.revision && a.compactRevision !== b.compactRevision),
  )
  if (isOvertaken || known.length < 2 || !copies.get(ownId)) return { is: 'inconclusive' }
  const byContent = Map.groupBy(known, ({ revision, hash }) => `${revision}/${hash}`)
  const groups = Array.from(byContent.values(), (same) => same.map(({ id }) => id))
  if (groups.length === 1) return { is: 'equal' }
  const named = groups.map((ids) => `${ids.length > 1 ? 'voters' : 'voter'} ${ids.join(', ')}`)
  const majority = groups.find((ids) => 2 * ids.length > copies.size)
  // Only the first of several damaged voters goes, and only while all serve, so two never go at once.
  const isNext = known.length === copies.size && known.find(({ id }) => !majority?.includes(id))?.id === ownId
  const detail = `the copies of ${named.join(' and of ')} differ`
  return { is: 'different', detail, witnessId: isNext ? (majority?.[0] ?? null) : null }
}
