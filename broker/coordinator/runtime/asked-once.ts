/** Deduplicates the keys of a request: a key that is repeated causes one call, and its repeats share the result. */
export function askedOnce<T>(): (key: string, ask: () => Promise<T>) => Promise<T> {
  const responses = new Map<string, Promise<T>>()
  return (key, ask) => {
    const known = responses.get(key)
    if (known !== undefined) return known
    const response = ask()
    responses.set(key, response)
    return response
  }
}
