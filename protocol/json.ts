// Reads JSON that may be malformed.

/** undefined if the text is not JSON. The parser's message is dropped, because it may quote a secret. */
export function tryJson(...parameters: Parameters<typeof JSON.parse>) {
  try {
    return JSON.parse(...parameters)
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
