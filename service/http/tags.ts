// Tags, the keys and values by which a project sorts its instances and its keys.

import * as Type from 'typebox'
import { ApiFailure } from './failure.ts'
import { failsWith, matching } from './route.ts'

const MAX_TAGS = 20
const NO_CONTROL_CHARACTERS = matching(String.raw`^[^\x00-\x1f\x7f]*$`, 'cannot contain control characters')

export interface Tag {
  readonly key: string
  readonly value: string
}

const AskedTag = Type.Object({
  key: Type.String({ minLength: 1, maxLength: 128, ...NO_CONTROL_CHARACTERS }),
  value: Type.Optional(Type.String({ maxLength: 255, ...NO_CONTROL_CHARACTERS })),
})

export const tagsSchema = (code: number) => Type.Array(AskedTag, { maxItems: MAX_TAGS, ...failsWith(code) })

interface TagAction {
  readonly action: 'create' | 'delete'
  readonly tags: readonly Type.Static<typeof AskedTag>[]
}

/** A key that is there already gets the new value. Throws ApiFailure with `code`. */
export function changedTags(tags: readonly Tag[], { action, tags: asked }: TagAction, code: number): Tag[] {
  const keys = new Set(asked.map(({ key }) => key))
  if (action === 'delete') return tags.filter(({ key }) => !keys.has(key))
  if (keys.size < asked.length) throw new ApiFailure(400, code, 'The request names a tag key twice.')
  const values = new Map([...tags, ...asked].map(({ key, value = '' }) => [key, value]))
  if (values.size > MAX_TAGS) throw new ApiFailure(400, code, `A resource may have ${MAX_TAGS} tags.`)
  return Array.from(values, ([key, value]) => ({ key, value }))
}

export const TagValues = Type.Object({
  tags: Type.Array(Type.Object({ key: Type.String(), values: Type.Array(Type.String()) })),
})

/** The distinct values of each key. */
export function tagValues(all: readonly Tag[]): Type.Static<typeof TagValues> {
  const byKey = Map.groupBy(all, ({ key }) => key)
  return { tags: Array.from(byKey, ([key, same]) => ({ key, values: [...new Set(same.map(({ value }) => value))] })) }
}
