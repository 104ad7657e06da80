// Node allocates a buffer for each TLS record and each cipher result. Left to the garbage collector they add up to
// fresh pages all the time; freed at once, the next one reuses the memory.

/** Detaches the memory of a buffer that owns all of it. The caller must hold the only reference. */
export function free({ buffer, length }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && length === buffer.byteLength) buffer.transfer(0)
}
