// The search text, order and page of a list, kept in the URL under the names that the lists of /milena/v1 take.

import { queryParam, setQuery } from './location.ts'

export type Order = 'asc' | 'desc'

export interface List {
  readonly search: string
  readonly sort: string
  readonly order: Order
  readonly offset: number
  readonly limit: number
  /** The five members above, for `api`. */
  readonly query: Pick<List, 'search' | 'sort' | 'order' | 'offset' | 'limit'>
  /** Changes when the query does: an input for `useResource`. */
  readonly key: string
  setSearch(text: string): void
  setSort(sort: string, order: Order): void
  setOffset(offset: number): void
  /** Sets other parameters of the URL, and returns to the first page. */
  setFilter(changes: Readonly<Record<string, string | boolean | null>>): void
}

export interface ListDefaults {
  readonly sort?: string
  readonly order?: Order
  readonly limit?: number
  /** A prefix of the URL's parameters, for a second list in one view. */
  readonly prefix?: string
}

export function useList({ sort = '', order = 'asc', limit = 50, prefix = '' }: ListDefaults = {}): List {
  const offset = queryParam(`${prefix}offset`)
  const query: List['query'] = {
    search: queryParam(`${prefix}search`),
    sort: queryParam(`${prefix}sort`, sort),
    order: queryParam(`${prefix}order`, order) === 'desc' ? 'desc' : 'asc',
    offset: /^\d{1,9}$/.test(offset) ? Number(offset) : 0,
    limit,
  }
  const setFilter: List['setFilter'] = (changes) => setQuery({ ...changes, [`${prefix}offset`]: null })
  return {
    ...query,
    query,
    key: JSON.stringify(query),
    setFilter,
    setSearch: (text) => setFilter({ [`${prefix}search`]: text }),
    setSort: (sort, order) => setFilter({ [`${prefix}sort`]: sort, [`${prefix}order`]: order }),
    setOffset: (offset) => setQuery({ [`${prefix}offset`]: offset || null }),
  }
}

type Sortable = string | number | bigint | boolean | null | undefined

/** Searches, sorts and pages in the browser, for a route that returns all rows. Spread the result into a Table. */
export function pageLocally<Row>(
  all: readonly Row[],
  list: List,
  textOf: (row: Row) => string,
  sortKeys: Readonly<Record<string, (row: Row) => Sortable>> = {},
): { rows: Row[]; total: number; list: List } {
  const matches = all.filter((row) => textOf(row).toLowerCase().includes(list.search.toLowerCase()))
  if (Object.hasOwn(sortKeys, list.sort)) {
    const keyOf = sortKeys[list.sort]!
    const sign = list.order === 'asc' ? 1 : -1
    matches.sort((first, second) => {
      const [a, b] = [keyOf(first) ?? null, keyOf(second) ?? null]
      if (a === null || b === null) return Number(a === null) - Number(b === null)
      return a < b ? -sign : a > b ? sign : 0
    })
  }
  return { rows: matches.slice(list.offset, list.offset + list.limit), total: matches.length, list }
}
