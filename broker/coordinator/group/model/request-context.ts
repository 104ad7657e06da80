// The part of a handler's RequestContext that groups need, and helpers for reading their requests.

import type { CreatingClient } from '../../../network/clients/creators.ts'

export interface GroupRequestContext extends CreatingClient {
  readonly apiVersion: number
  /** The size of the request's frame in bytes, if it has come over a connection. */
  readonly requestSize?: number
}

/** The host gets a leading slash, because Kafka reports it as Java prints an address without a host name. */
export function clientOf({ clientId, clientHost }: GroupRequestContext): { clientId: string; clientHost: string } {
  return { clientId: clientId ?? '', clientHost: clientHost.startsWith('/') ? clientHost : `/${clientHost}` }
}

/** Whether the text is present, but empty or only white space. */
export function isBlank(text: string | null): boolean {
  return text !== null && text.trim() === ''
}
