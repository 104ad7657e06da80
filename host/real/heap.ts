// V8's heap. Its modules are loaded on first use, which only a broker with a limit for its heap makes.

import type { Heap } from '../host.ts'

export const realHeap: Heap = {
  oldSize() {
    const spaces = process.getBuiltinModule('node:v8').getHeapSpaceStatistics()
    return spaces.reduce((size, space) => size + (space.space_name.startsWith('new_') ? 0 : space.space_used_size), 0)
  },
  collect() {
    const { setFlagsFromString } = process.getBuiltinModule('node:v8')
    setFlagsFromString('--expose-gc')
    process.getBuiltinModule('node:vm').runInNewContext('gc')()
    setFlagsFromString('--no-expose-gc')
  },
}
