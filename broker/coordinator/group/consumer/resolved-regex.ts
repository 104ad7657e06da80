// The topics that a subscribed regular expression matched when it was last resolved.

export interface ResolvedRegex {
  readonly topics: ReadonlySet<string>
  /** The offset of the metadata image that was used. */
  readonly version: number
  /** When the expression was resolved, in ms since the Unix epoch. */
  readonly timestamp: number
}
