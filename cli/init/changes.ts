// What --add and --upgrade change in a directory of `milena init`. Both resolve to the folders that they are about.
//
// Each also writes its new properties to a file of their own, for an operator who appends them on the server.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../arguments.ts'
import type { InitDirectory } from './directory.ts'
import { entriesOf, merge } from './entries.ts'
import { etcdMembers, type Folder, folderOf, foldersOf, nameOf, type Place, withNodes } from './plan.ts'
import { clusterProperties, etcdStoreProperties, machineProperties, STATE, STATE_NOTE } from './settings.ts'

/** The lines that make a single node the first of a cluster. */
export const GROWTH = 'cluster.properties'
/** The lines that a node of an earlier release lacks. */
export const UPGRADE = 'upgrade.properties'
/** What nodes and members trust while etcd changes to its own CA. */
const BOTH_AUTHORITIES = 'both-cas.pem'

export async function addNodes(directory: InitDirectory, places: readonly Place[]): Promise<Folder[]> {
  const { plan: before, files, root } = directory
  const plan = withNodes(before, places)
  const known = foldersOf(before).map(nameOf)
  const folders = foldersOf(plan).filter((folder) => !known.includes(nameOf(folder)))
  for (const folder of folders.map(nameOf)) {
    const [name] = files.list(folder)
    if (name !== undefined) throw new UsageError(`${join(root, folder, name)} exists already`)
  }
  directory.plan = plan
  if (before.nodes.length === 1) {
    if (plan.hasEtcdAuthority) await directory.etcdAuthority.create()
    files.write(`${folderOf('node', plan.nodes[0]!)}/${GROWTH}`, clusterProperties(root, plan, plan.nodes[0]!))
  }
  return folders
}

/** Adds what the directory of release 0.3 lacks. */
export async function upgrade(directory: InitDirectory): Promise<Folder[]> {
  const { files, root } = directory
  const sharesAuthority = etcdMembers(directory.plan).length > 0 && !directory.plan.hasEtcdAuthority
  if (sharesAuthority) {
    directory.plan = { ...directory.plan, hasEtcdAuthority: true }
    await directory.etcdAuthority.create()
    files.write(BOTH_AUTHORITIES, directory.trusted)
  }
  const { plan } = directory
  const lacksState = (folder: Folder) => folder.program === 'node' && !existsSync(join(root, nameOf(folder), STATE))
  const folders = foldersOf(plan).filter((folder) => sharesAuthority || lacksState(folder))
  if (folders.length === 0) throw new UsageError(`${root} is up to date`)
  for (const folder of folders.filter(({ program }) => program === 'node')) {
    const name = nameOf(folder)
    const added = lacksState(folder) ? machineProperties(root, plan, folder.node) : ''
    const stores = `\n# etcd has a CA of its own.\n${etcdStoreProperties(root, plan, folder.node)}`
    files.write(`${name}/${UPGRADE}`, added + (sharesAuthority ? stores : ''))
    files.write(`${name}/${STATE_NOTE.name}`, STATE_NOTE.text)
    const path = `${name}/server.properties`
    const text = files.read(path)
    if (text !== null) files.write(path, merge(path, text, {}, entriesOf(path, added)).text)
  }
  return folders
}
