// Paths on a simulated disk.

import { Directory, type Node } from './directory.ts'

/** `./data/a`, `/data/a` and `C:\data\a` are the same: a simulated process works in the root of the only drive. */
export function parts(path: string): string[] {
  const names: string[] = []
  for (const name of path.replace(/^[A-Za-z]:/, '').split(/[/\\]/)) {
    if (name === '..') names.pop()
    else if (name !== '' && name !== '.') names.push(name)
  }
  return names
}

export function find(root: Directory, path: string): Node | undefined {
  let node: Node | undefined = root
  for (const name of parts(path)) {
    if (!(node instanceof Directory)) return undefined
    node = node.get(name)
  }
  return node
}
