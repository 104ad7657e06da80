// What one step of a scan asks for. The members have the names that the console sends.

export const DEFAULT_PAGE_SIZE = 50

/** A message has to meet all conditions. */
export type Filter = {
  readonly [Term in 'text' | 'key' | 'header_name' | 'header_value' | 'label' | 'json_path' | 'json_value']?: string
}

/** All four bounds are inclusive. Offsets are decimal, and times are milliseconds since 1970. */
export interface ScanRequest {
  readonly order?: 'newest' | 'oldest'
  readonly partition?: number
  readonly from_offset?: string
  readonly to_offset?: string
  readonly from_time?: number
  readonly to_time?: number
  /** A tail cursor: only the messages that have arrived since. */
  readonly after?: string
  readonly cursor?: string
  readonly filter?: Filter
  readonly limit?: number
}
