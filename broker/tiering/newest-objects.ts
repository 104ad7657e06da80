// Lists the end of a folder whose names begin with a marker's sequence. In a bucket that refuses deletions such a
// folder gains millions of objects a year, and a store lists only forwards.

import { listAll, type ObjectStore, type StoredObject } from '../../host/object-store.ts'

const SEQUENCE_DIGITS = 16
/** About one page. */
const MIN_LEAP = 1000

export const padded = (sequence: number): string => String(sequence).padStart(SEQUENCE_DIGITS, '0')

/** At least the last page of the objects after the key, oldest first. Rejects with StoreError. */
export async function newestObjects(store: ObjectStore, folder: string, after = ''): Promise<StoredObject[]> {
  let page = await store.list(folder, after)
  if (page.isLast) return [...page.objects]
  const lastKey = () => page.objects.at(-1)?.key ?? after
  for (let leap = MIN_LEAP, growth = 2; leap >= MIN_LEAP; leap *= growth) {
    const target = folder + padded(Number.parseInt(lastKey().slice(folder.length), 10) + leap)
    const later = target > lastKey() ? await store.list(folder, target) : null
    if (later === null || later.isLast) growth = 0.5
    else page = later
  }
  const objects = [...page.objects]
  for await (const object of listAll(store, folder, lastKey())) objects.push(object)
  return objects
}
