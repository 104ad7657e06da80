// Messages and scans as the REST API has them.

import type { Message, ScanResponse } from '../../../service/api/milena/messages/schemas.ts'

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

export type ScanProgress = Omit<ScanResponse, 'messages'>

/** Also the value of the URL's parameter `message`, which opens the message. */
export const messageId = ({ partition, offset }: Pick<Message, 'partition' | 'offset'>): string =>
  `${partition}:${offset}`
