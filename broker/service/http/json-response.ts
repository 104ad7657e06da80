// JSON responses, which may contain fragments that are JSON text already.

import type { HttpResponse } from '../../../host/http.ts'

const JSON_HEADERS = {
  'Content-Type': 'application/json',
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
}

/** Goes into a response unchanged. Its creator guarantees that the text is one valid JSON value. */
export class RawJson {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** `value` consists of plain objects, arrays, primitives, bigints and RawJson. Undefined members are left out. */
export function jsonResponse(status: number, value: unknown, headers?: HttpResponse['headers']): HttpResponse {
  return {
    status,
    headers: headers === undefined ? JSON_HEADERS : { ...JSON_HEADERS, ...headers },
    body: [Buffer.from(toJsonText(value))],
  }
}

export const NO_CONTENT: HttpResponse = { status: 204, headers: {}, body: [] }

export function toJsonText(value: unknown): string {
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null'
  if (value instanceof RawJson) return value.text
  if (Array.isArray(value)) return `[${value.map(toJsonText).join(',')}]`
  let members = ''
  for (const [name, member] of Object.entries(value)) {
    if (member !== undefined) members += `${members === '' ? '' : ','}${JSON.stringify(name)}:${toJsonText(member)}`
  }
  return `{${members}}`
}
