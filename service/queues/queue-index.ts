// The queues of each project by their names, kept in step with this node's view of the catalog.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { QUEUES, type Queue } from './definition.ts'

export interface ProjectQueues {
  readonly byName: ReadonlyMap<string, Queue>
  /** Deleted queues whose entries are still in the catalog. */
  readonly deletedIds: ReadonlySet<string>
}

const noQueues = () => ({ byName: new Map<string, Queue>(), deletedIds: new Set<string>() })

export class QueueIndex {
  readonly #projects = new Map<string, ReturnType<typeof noQueues>>()
  /** By id. A removed entry no longer says where it was indexed. */
  readonly #indexed = new Map<string, Queue>()

  constructor({ catalog }: ServicePort) {
    for (const { value } of catalog.list(QUEUES)) this.#add(value)
    catalog.subscribe(QUEUES, (id, entry) => {
      this.#remove(id)
      if (entry !== undefined) this.#add(entry.value)
    })
  }

  of(projectId: string): ProjectQueues {
    return this.#projects.get(projectId) ?? noQueues()
  }

  #add(queue: Queue): void {
    const project = this.#projects.get(queue.projectId) ?? noQueues()
    this.#projects.set(queue.projectId, project)
    this.#indexed.set(queue.id, queue)
    if (queue.isDeleted) project.deletedIds.add(queue.id)
    else project.byName.set(queue.name, queue)
  }

  #remove(id: string): void {
    const queue = this.#indexed.get(id)
    const project = queue && this.#projects.get(queue.projectId)
    this.#indexed.delete(id)
    if (queue === undefined || project === undefined) return
    project.deletedIds.delete(id)
    // A new queue may have taken the name already, if both changes reached this node together.
    if (project.byName.get(queue.name) === queue) project.byName.delete(queue.name)
    if (project.byName.size + project.deletedIds.size === 0) this.#projects.delete(queue.projectId)
  }
}
