/** Groups a request's partitions by topic, since a request may name a topic several times. */
export function partitionsByTopic(
  topics: Iterable<readonly [name: string, partitions: readonly number[]]>,
): Map<string, Set<number>> {
  const byTopic = new Map<string, Set<number>>()
  for (const [name, partitions] of topics) {
    const known = byTopic.get(name)
    if (known === undefined) byTopic.set(name, new Set(partitions))
    else for (const index of partitions) known.add(index)
  }
  return byTopic
}
