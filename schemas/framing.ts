// The prefix by which Confluent's serializers name a record's schema.
//
//   ┌───┬────────────────────────┬──────┐
//   │ 0 │ schema id: int32, big  │ body │
//   └───┴────────────────────────┴──────┘

const PREFIX_SIZE = 5

/** Returns undefined if the record has no such prefix. */
export function unframe(record: Uint8Array): { id: number; body: Uint8Array } | undefined {
  if (record.length < PREFIX_SIZE || record[0] !== 0) return undefined
  const id = new DataView(record.buffer, record.byteOffset).getInt32(1)
  return id < 0 ? undefined : { id, body: record.subarray(PREFIX_SIZE) }
}

export function frame(id: number, body: Uint8Array): Buffer {
  const record = Buffer.alloc(PREFIX_SIZE + body.length)
  record.writeInt32BE(id, 1)
  record.set(body, PREFIX_SIZE)
  return record
}
