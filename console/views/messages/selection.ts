// Which messages the browser shows. All of it is in the URL.

import { queryParam, setQuery } from '../../core/location.ts'
import { FILTER_NAMES, type ScanRequest } from './message.ts'

const NAMES = ['order', 'partition', 'offset', 'time', ...FILTER_NAMES] as const

/** An empty value is not set. `time` is in milliseconds since the epoch. */
export type Selection = Readonly<Record<(typeof NAMES)[number], string>>

const selectionBy = (value: (name: string) => string) =>
  Object.fromEntries(NAMES.map((name) => [name, value(name)])) as Selection

export const selectionInUrl = (): Selection => selectionBy((name) => queryParam(name))

export const clearSelection = (): void => setQuery(selectionBy(() => ''))

export const isNarrowed = (selection: Selection): boolean =>
  NAMES.some((name) => name !== 'order' && selection[name] !== '')

/** The offset or time is where the scan starts, so it is the upper bound when the newest come first. */
export function scanRequestOf(selection: Selection): ScanRequest {
  const order = selection.order === 'oldest' ? 'oldest' : 'newest'
  const bound = order === 'oldest' ? 'from' : 'to'
  const { partition, offset, time } = selection
  return {
    order,
    ...(partition !== '' && { partition: Number(partition) }),
    ...(offset !== '' && { [`${bound}_offset`]: offset }),
    ...(time !== '' && { [`${bound}_time`]: Number(time) }),
    filter: Object.fromEntries(FILTER_NAMES.flatMap((name) => (selection[name] ? [[name, selection[name]]] : []))),
  }
}
