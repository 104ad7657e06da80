/**
 * For requests that name things: who is named again and again is asked once, and has one answer, however often that is
 * sent.
 */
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
