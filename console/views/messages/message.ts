// Messages and scans as the REST API has them.

import type { Payload } from './payload.ts'

export interface Message {
  readonly partition: number
  readonly offset: string
  readonly timestamp: number
  readonly key: Payload | null
  readonly value: Payload | null
  readonly headers: readonly { readonly name: string; readonly value: Payload | null }[]
  readonly labels: readonly string[]
  readonly truncated: boolean
}

export const FILTER_NAMES = ['text', 'key', 'header_name', 'header_value', 'label', 'json_path', 'json_value'] as const
export type Filter = { readonly [Name in (typeof FILTER_NAMES)[number]]?: string }

export interface ScanRequest {
  readonly order: 'newest' | 'oldest'
  readonly partition?: number
  readonly from_offset?: string
  readonly to_offset?: string
  readonly from_time?: number
  readonly to_time?: number
  readonly filter: Filter
}

export interface ScanProgress {
  readonly cursor: string | null
  readonly tail_cursor: string | null
  readonly scanned: number
  readonly remaining: number
}

export const LABEL_HEADER = 'dms.tag'

/** Also the value of the URL's parameter `message`, which opens the message. */
export const messageId = ({ partition, offset }: Pick<Message, 'partition' | 'offset'>): string =>
  `${partition}:${offset}`
