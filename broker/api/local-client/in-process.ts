// Passes one request frame to this node's dispatcher, on a connection that exists only for that request.

import { type Chunk, dropChunks, isPart } from '../../../host/file-part.ts'
import { release } from '../../../host/memory/slab.ts'
import type { Peer, Reply, RequestDispatcher } from '../../network/dispatcher.ts'

const SIZE_LENGTH = 4

/** Resolves to the response frame without its size, or to null if the handler sent none. Rejects with DiskError. */
export async function dispatchInProcess(dispatcher: RequestDispatcher, peer: Peer, frame: Uint8Array) {
  try {
    const reply = await new Promise<Reply>((resolve) => {
      dispatcher.dispatch(frame, peer, {
        reply: resolve,
        whenHead: (waiter) => waiter.onHead(),
        mute: () => {},
        setAuthenticated: () => {},
      })
    })
    if (Array.isArray(reply)) return (await copyChunks(reply)).subarray(SIZE_LENGTH)
    dropChunks(reply?.response ?? [])
    return null
  } finally {
    dispatcher.forget(peer)
  }
}

async function copyChunks(chunks: readonly Chunk[]): Promise<Uint8Array> {
  const bytes = new Uint8Array(chunks.reduce((size, { length }) => size + length, 0))
  let position = 0
  const append = (piece: Uint8Array): void => {
    bytes.set(piece, position)
    position += piece.length
  }
  try {
    for (const chunk of chunks) {
      if (!isPart(chunk)) append(chunk)
      while (isPart(chunk) && chunk.leftSize > 0) {
        const { promise: isReady, resolve } = Promise.withResolvers<void>()
        const piece = chunk.take(resolve)
        if (piece === null) await isReady
        else {
          append(piece)
          release(piece)
        }
      }
    }
    return bytes
  } finally {
    dropChunks(chunks)
  }
}
