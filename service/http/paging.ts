// Paging by offset and limit. The lists under /milena/v1 can also be filtered and sorted:
//
//   query: Type.Object({ ...pagingQuery(['name', 'size']) })
//   responses: { 200: pageSchema('topics', Topic) }
//   const { total, items } = sortedPageOf(topics.filter(({ name }) => contains(name, query.search)), query, 'name')

import { type TSchema, Type } from 'typebox'

const DEFAULT_LIMIT = 50
const MAX_LIMIT = 1000

export function pagingQuery<const Key extends string>(sortKeys: readonly Key[]) {
  return {
    search: Type.Optional(Type.String({ maxLength: 256, description: 'A part of the name, in any letter case' })),
    sort: Type.Optional(Type.Unsafe<Key>({ type: 'string', enum: sortKeys })),
    order: Type.Optional(Type.Enum(['asc', 'desc'])),
    offset: Type.Optional(Type.Integer({ minimum: 0, default: 0 })),
    limit: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_LIMIT, default: DEFAULT_LIMIT })),
  }
}

export const pageSchema = (member: string, item: TSchema) =>
  Type.Object({ total: Type.Integer({ description: 'The matches on all pages' }), [member]: Type.Array(item) })

export interface Paging<Key extends string> {
  readonly sort?: Key
  readonly order?: 'asc' | 'desc'
  readonly offset?: number
  readonly limit?: number
}

type Sortable = string | number | bigint | boolean | null | undefined

export const contains = (text: string, search: string | undefined): boolean =>
  search === undefined || text.toLowerCase().includes(search.toLowerCase())

export const pageOf = <Item>(items: readonly Item[], { offset = 0, limit = items.length }: Paging<string>): Item[] =>
  items.slice(offset, offset + limit)

/** Items that tie are ordered by `defaultKey`, so that pages do not overlap. Unknown values come last. */
export function sortedPageOf<Key extends string, Item extends { readonly [Member in Key]?: Sortable }>(
  items: readonly Item[],
  { sort, order = 'asc', offset = 0, limit = DEFAULT_LIMIT }: Paging<Key>,
  defaultKey: NoInfer<Key>,
): { total: number; items: Item[] } {
  const key = sort ?? defaultKey
  const sign = order === 'asc' ? 1 : -1
  const sorted = items.toSorted((a, b) => compare(a[key], b[key], sign) || compare(a[defaultKey], b[defaultKey], 1))
  return { total: items.length, items: pageOf(sorted, { offset, limit }) }
}

function compare(a: Sortable, b: Sortable, sign: number): number {
  if (a == null || b == null) return Number(a == null) - Number(b == null)
  return a < b ? -sign : a > b ? sign : 0
}
