// The files of a simulated machine whose broker is down, as an operator changes them: durably, and unhindered by the
// faults that have been injected into the disk.

import type { Disk } from '../../host/disk.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { writeFile } from '../../storage/checkpoint.ts'
import { parentOf } from '../../storage/file-names.ts'
import type { FaultyCluster } from './faulty-cluster.ts'
import { unhindered } from './unhindered.ts'

/** The contents of files, by path. */
export type Backup = ReadonlyMap<string, Uint8Array>

const DATA = '/data'

export class StoppedDisk {
  readonly #node: SimulatedNode
  readonly #disk: Disk

  constructor(node: SimulatedNode, disk = node.restart().disk) {
    this.#node = node
    this.#disk = disk
  }

  /** A snapshot of the data directory, which leaves a running broker alone. */
  static copyOf(cluster: FaultyCluster, id: number, directory = DATA): Backup {
    const node = cluster.node(id)
    const disk = new StoppedDisk(node, cluster.stateOf(id) === 'down' ? node.restart().disk : node.host.disk)
    return new Map(disk.files(directory).map((path) => [path, disk.read(path)]))
  }

  /** The paths of all files below a directory, sorted. */
  files(directory: string): string[] {
    const entries = this.#unhindered((disk) => (disk.exists(directory) ? disk.list(directory) : []))
    return entries
      .flatMap(({ name, isDirectory }) => (isDirectory ? this.files(`${directory}/${name}`) : `${directory}/${name}`))
      .sort()
  }

  read(path: string): Uint8Array {
    return this.#node.disk.bytes(path)
  }

  write(path: string, content: Uint8Array | string): void {
    this.#unhindered((disk) => {
      disk.makeDirectory(parentOf(path))
      writeFile(disk, path, content, true)
      disk.syncDirectory(parentOf(path))
      for (let at = parentOf(path); at.lastIndexOf('/') > 0; at = parentOf(at)) disk.syncDirectory(parentOf(at))
    })
  }

  /** A file, or a directory with its contents. */
  remove(path: string): void {
    this.#unhindered((disk) => {
      const entry = disk.list(parentOf(path)).find(({ name }) => path.endsWith(`/${name}`))
      if (entry?.isDirectory) {
        for (const { name } of disk.list(path)) this.remove(`${path}/${name}`)
        disk.removeDirectory(path)
      } else disk.remove(path)
      disk.syncDirectory(parentOf(path))
    })
  }

  restore(backup: Backup, directory = DATA): void {
    for (const { name } of this.#unhindered((disk) => disk.list(directory))) this.remove(`${directory}/${name}`)
    for (const [path, bytes] of backup) this.write(path, bytes)
  }

  #unhindered<Result>(run: (disk: Disk) => Result): Result {
    return unhindered(this.#node, () => run(this.#disk))
  }
}
