// Buffers that are left to the garbage collector touch fresh pages, and every 64 MiB of them cause a full collection.

/** Frees a buffer that nobody else refers to, unless it is part of a larger one, such as Node's buffer pool. */
export function freeCopy({ buffer, length }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && length > 0 && length === buffer.byteLength) buffer.transfer(0)
}
