// What --add changes in a directory of `milena init`.

import { join } from 'node:path'
import { UsageError } from '../arguments.ts'
import type { InitDirectory } from './directory.ts'
import { folderOf, type Place, type PlannedNode, withNodes } from './plan.ts'

/** Returns the new nodes. Throws UsageError. */
export function addNodes(directory: InitDirectory, places: readonly Place[]): PlannedNode[] {
  const { plan: before, files, root } = directory
  const plan = withNodes(before, places)
  const added = plan.nodes.slice(before.nodes.length)
  for (const folder of added.map(folderOf)) {
    const [name] = files.list(folder)
    if (name !== undefined) throw new UsageError(`${join(root, folder, name)} exists already`)
  }
  directory.plan = plan
  return added
}
