// Calls of HTTP access, signed as the vendor's SDKs sign.

import { createHash, createHmac } from 'node:crypto'
import { PASSWORD } from '../kafka.ts'
import type { Json } from '../service.ts'

const sha256 = (text: string) => createHash('sha256').update(text).digest('hex')

/** `address` is the instance's rest_connect_address. Paths and queries must need no percent-encoding. */
export function signedAs(address: string, user: string, password = PASSWORD) {
  return async (method: string, path: string, body?: object | string) => {
    const url = new URL(`${address}/v1/topic/${path}`)
    url.searchParams.sort()
    const text = typeof body === 'object' ? JSON.stringify(body) : body
    const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
    const headers = `host:${url.host}\nx-sdk-date:${date}\n`
    const canonical = [method, `${url.pathname}/`, url.searchParams, headers, 'host;x-sdk-date', sha256(text ?? '')]
    const signed = `SDK-HMAC-SHA256\n${date}\n${sha256(canonical.join('\n'))}`
    const signature = createHmac('sha256', password).update(signed).digest('hex')
    const authorization = `SDK-HMAC-SHA256 Access=${user}, SignedHeaders=host;x-sdk-date, Signature=${signature}`
    const response = await fetch(url, { method, body: text ?? null, headers: { authorization, 'x-sdk-date': date } })
    const responseText = await response.text()
    const parsed: Json = JSON.parse(responseText || 'null')
    return { status: response.status, text: responseText, body: parsed }
  }
}

export const acknowledgements = (received: readonly Json[], status: string) => ({
  messages: received.map(({ handler }) => ({ handler, status })),
})
