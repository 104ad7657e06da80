// The errors of decoding and encoding.
//
// A decoder throws `MalformedRequest` and nothing else, for any input, and the owner of the connection then closes it.
// An encoder throws `UnencodableValue`, which is always a broker bug: a handler produced a value that the wire format
// cannot carry.

export class MalformedRequest extends Error {
  override readonly name = 'MalformedRequest'
}

export class UnencodableValue extends Error {
  override readonly name = 'UnencodableValue'
}
