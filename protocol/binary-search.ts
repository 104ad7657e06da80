// The binary search over sorted arrays and index files.

/** The last index below `count` that passes `test`, or -1. All indexes that pass must precede all that do not. */
export function lastPassing(count: number, test: (index: number) => boolean): number {
  let low = 0
  let high = count - 1
  while (low <= high) {
    const middle = (low + high) >>> 1
    if (test(middle)) low = middle + 1
    else high = middle - 1
  }
  return high
}
