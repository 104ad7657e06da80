// Looks after the backup of one instance for the operator, who has no login there. Only the catalog's leader does this.

import { INSTANCE_BACKUPS, type InstanceBackup, isUnconfirmed } from '../../../broker/api/service-port.ts'
import { ANY_REVISION, check, type Entry, put } from '../../../broker/coordinator/catalog/entries.ts'
import { backupRisks } from '../../../client/admin/backup-review.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { ClientError } from '../../../client/errors.ts'
import type { Task } from '../../../host/scheduling/task.ts'
import { type InstanceDeletions, isComplete, type PendingDeletions } from '../../../protocol/backups.ts'
import type { InstanceClients } from '../clients.ts'
import { INSTANCES, type Instance } from '../definition.ts'
import { InstanceError } from '../errors.ts'
import type { InstanceStore } from '../store.ts'
import { savesInstances } from './bucket.ts'
import type { InstanceNode } from './node.ts'
import { instanceWorker } from './worker.ts'

const MAX_PROBLEM_LENGTH = 500

export class BackupWatch {
  readonly worker: Task
  readonly #services: InstanceNode['services']
  readonly #store: InstanceStore
  readonly #clients: InstanceClients
  readonly #id: string

  constructor({ services }: InstanceNode, store: InstanceStore, clients: InstanceClients, id: string) {
    this.#services = services
    this.#store = store
    this.#clients = clients
    this.#id = id
    this.worker = instanceWorker(services.host, id, () => this.#step())
  }

  /** Takes a restore point of the instance. Rejects only with CatalogUnavailable. */
  async take(): Promise<void> {
    const { catalog, config } = this.#services
    const entry = catalog.get(INSTANCES, this.#id)
    if (entry?.value.state !== 'running' || !savesInstances(config)) return
    await this.#note(entry, await this.#examine(entry.value, true))
  }

  async #note({ revision }: Entry<Instance>, found: InstanceBackup): Promise<void> {
    const { catalog } = this.#services
    if (JSON.stringify(found) === JSON.stringify(catalog.get(INSTANCE_BACKUPS, this.#id)?.value)) return
    await catalog.write([check(INSTANCES, this.#id, revision), put(INSTANCE_BACKUPS, this.#id, found, ANY_REVISION)])
  }

  async #step(): Promise<number | null> {
    const { catalog, config, metadata } = this.#services
    const entry = catalog.get(INSTANCES, this.#id)
    if (!catalog.isLeader || entry?.value.state !== 'running') return null
    const known = catalog.get(INSTANCE_BACKUPS, this.#id)?.value
    const isWanted = savesInstances(config)
    const found = isWanted ? await this.#examine(entry.value) : known && { isSaved: false, problem: null }
    if (found !== undefined) await this.#note(entry, found)
    const { restore } = entry.value
    const isDue = restore !== undefined && !restore.isAlone && !isUnconfirmed(metadata.image.configs)
    if (isDue && config.confirmation.mayDelete('safeguards of instances')) await this.#confirm(entry.value)
    return isWanted || isDue ? config.get('remote.log.manager.task.interval.ms') : null
  }

  async #examine(instance: Instance, takesPoint = false): Promise<InstanceBackup> {
    const failing = (problem: string) => ({ isSaved: false, problem: problem.slice(0, MAX_PROBLEM_LENGTH) })
    try {
      const client = await this.#clients.service(instance)
      const point = takesPoint ? await callBackups(client, 'take') : null
      if (point !== null && !isComplete(point)) return failing(`its point is partial: ${point.lacking.join('; ')}`)
      const status = await callBackups(client, 'status')
      if (status === null)
        return failing('one of its brokers has no bucket; give all nodes the same release and properties')
      if (status.isMarkerLost && (await this.#isPrefixEmpty())) await callBackups(client, 'startOver')
      const risk = [...backupRisks(status, [])].find((one) => one.status === 'problem')
      const found = risk === undefined ? { isSaved: status.ageMs !== null, problem: null } : failing(risk.message)
      const pending = instance.restore && (await callBackups(client, 'pending'))
      return pending ? { ...found, deletions: sumsOf(pending) } : found
    } catch (error) {
      if (error instanceof InstanceError || error instanceof ClientError) return failing(error.message)
      throw error
    }
  }

  /**
   * The instance's backup coordinator may run on a node with a wrong URL, so only the bucket with the cluster's marker
   * counts.
   */
  async #isPrefixEmpty(): Promise<boolean> {
    const backups = this.#services.tiering?.backups
    if (!backups) return false
    const { ageMs, problem } = await backups.status()
    return ageMs !== null && problem === null && (await backups.pointsOfInstance(this.#id)).length === 0
  }

  /** An instance holds its deletions for as long as the restored cluster does. */
  async #confirm(instance: Instance): Promise<void> {
    await callBackups(await this.#clients.service(instance), 'confirm')
    await this.#store.update(this.#id, ({ restore, ...confirmed }) =>
      restore?.placedAtMs === instance.restore?.placedAtMs ? confirmed : null,
    )
  }
}

function sumsOf({ topics }: PendingDeletions): InstanceDeletions {
  const isKnown = topics.every(({ expiredCount }) => expiredCount !== null)
  return {
    topicCount: topics.length,
    expiredCount: isKnown ? topics.reduce((all, { expiredCount }) => all + expiredCount!, 0) : null,
    excessSize: topics.reduce((all, { excessSize }) => all + excessSize, 0),
  }
}
