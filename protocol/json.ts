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

/** A reviver after which `JSON.stringify` writes each number as it was read. */
export function keepDigits(_name: string, value: unknown, context?: { source?: string }): unknown {
  const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown }
  return typeof value === 'number' && context?.source && context.source !== String(value)
    ? rawJSON(context.source)
    : value
}
