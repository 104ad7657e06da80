/** Records of a log, whichever magic their batch has. */

export type Header = { key: string; value: Uint8Array | null }

/** A record that is valid only during its visit. */
export type VisitedRecord = {
  offset: number
  /** ms, or NO_TIMESTAMP. */
  timestamp: number
  key: Uint8Array | null
  value: Uint8Array | null
}

export type LogRecord = VisitedRecord & { headers: readonly Header[] }
