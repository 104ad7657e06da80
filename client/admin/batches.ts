// Bounds the size of requests and the number in flight, for operations on many topics or groups.

/** Well below the 10,000 metadata records that Kafka's controller writes for one request. */
const BATCH_SIZE = 1000
const MAX_IN_FLIGHT = 8

export function batchesOf<T>(items: readonly T[], size = BATCH_SIZE): T[][] {
  const count = Math.ceil(items.length / size)
  return Array.from({ length: count }, (_, index) => items.slice(index * size, (index + 1) * size))
}

/** As `Promise.all(items.map(work))`, with a few at a time. */
export async function mapConcurrently<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = new Array(items.length)
  const queue = items.entries()
  const worker = async () => {
    for (const [index, item] of queue) results[index] = await work(item)
  }
  await Promise.all(Array.from({ length: Math.min(MAX_IN_FLIGHT, items.length) }, worker))
  return results
}
