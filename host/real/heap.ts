// V8's heap. Its modules are loaded on first use, which only a broker makes.

import type { Heap } from '../host.ts'
import { setV8Flag } from './v8-flags.ts'

const MEBIBYTE = 1024 * 1024
const SIZE_OPTION = /--max[-_]old[-_]space[-_]size[= ](\d+)/g

export const realHeap: Heap = {
  maxSize() {
    // V8's figure includes the young generation, which can be larger than a small old one.
    const total = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
    const given = [...`${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`.matchAll(SIZE_OPTION)].at(-1)
    return Math.min(total, Number(given?.[1]) * MEBIBYTE || total)
  },
  oldSize() {
    const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
    return spaces.reduce((size, space) => size + (space.space_name.startsWith('new_') ? 0 : space.space_used_size), 0)
  },
  collect() {
    // Counting the instances of a class needs no flag and begins with a full collection, but takes longer.
    if (setV8Flag === null) return void process.getBuiltinModule('node:v8').queryObjects(class {}, { format: 'count' })
    setV8Flag('--expose-gc')
    process.getBuiltinModule('node:vm').runInNewContext('gc')()
    setV8Flag('--no-expose-gc')
  },
}
