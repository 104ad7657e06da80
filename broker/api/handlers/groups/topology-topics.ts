// The topics that a streams topology names, in a heartbeat or in a description.

interface Subtopology {
  readonly sourceTopics: readonly string[]
  readonly repartitionSinkTopics: readonly string[]
  readonly repartitionSourceTopics: readonly { readonly name: string }[]
  readonly stateChangelogTopics: readonly { readonly name: string }[]
}

export function topologyTopics(topology: { readonly subtopologies?: readonly Subtopology[] | null } | null): string[] {
  const names = new Set<string>()
  for (const subtopology of topology?.subtopologies ?? []) {
    const { sourceTopics, repartitionSinkTopics, repartitionSourceTopics, stateChangelogTopics } = subtopology
    const internal = [...repartitionSourceTopics, ...stateChangelogTopics].map(({ name }) => name)
    for (const name of [...sourceTopics, ...repartitionSinkTopics, ...internal]) names.add(name)
  }
  return [...names]
}
