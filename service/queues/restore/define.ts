// Stores the definition of a queue that is brought back from a restore point (broker/tiering/restore/queue-restore.ts).

import type { DefineQueue, QueueOrder, ServicePort } from '../../../broker/api/service-port.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { BackupError, restoredName } from '../../../protocol/backups.ts'
import { nameMistake } from '../../../protocol/queue-name.ts'
import { ServiceError } from '../../errors.ts'
import { PROJECTS } from '../../identity/user-store.ts'
import { type Queue, topicOf } from '../definition.ts'
import { referredId } from '../references.ts'
import { settingsOf } from '../settings.ts'
import { QueueStore } from '../store.ts'

const POLL_MS = 100
const CREATION_TIMEOUT_MS = 60_000
/** The broker has authorized the operator, whom a project's quota of queues does not bind. */
const OPERATOR = { confirm() {} }

export function queueDefiner(services: ServicePort): DefineQueue {
  const store = new QueueStore(services)
  return async (order, validateOnly) => {
    const queue = definitionOf(store, order)
    check(services, store, queue)
    if (validateOnly) return
    await store.create(OPERATOR, queue, Number.POSITIVE_INFINITY).catch((error: unknown) => {
      throw error instanceof ServiceError ? new BackupError(error.message) : error
    })
    await whenCreated(services, queue)
  }
}

/** Who may use the queue, and where its dead letters go, follow its newest definition. */
function definitionOf(store: QueueStore, { name, download, ...entries }: QueueOrder): Queue {
  // The kind of the entries says what they are.
  const [saved, newest] = [entries.saved as Queue, entries.newest as Queue]
  const renamed = (id: string) => restoredName(id, download.idPrefix)
  const groups = saved.groups.map(({ id, deadLetters, ...group }) => {
    return { ...group, id: renamed(id), deadLetters: deadLetters && renamed(deadLetters), version: 1 }
  })
  const { deadLetterQueueId, allowedSourceIds } = settingsOf(newest)
  const keepsTarget = settingsOf(saved).deadLetterQueueId === deadLetterQueueId
  const sourceIds = store
    .withDeadLetterQueue(saved.projectId)
    .flatMap((source) => (referredId(source.settings!.deadLetterQueueId!) === saved.id ? source.id : []))
  return {
    ...saved,
    id: renamed(saved.id),
    name,
    settings: { ...saved.settings, allowedSourceIds, ...(!keepsTarget && { deadLetterQueueId: null }) },
    policies: newest.policies,
    inheritedSourceIds: name === newest.name ? [...(newest.inheritedSourceIds ?? []), ...sourceIds] : [],
    groups,
    deletedGroups: [],
    isDeleted: false,
    version: 1,
    download,
  }
}

function check({ catalog }: ServicePort, store: QueueStore, { projectId, name, mode }: Queue): void {
  if (catalog.get(PROJECTS, projectId) === undefined) throw new BackupError("the queue's project has been deleted")
  const mistake = nameMistake(name, mode)
  if (mistake !== null) throw new BackupError(mistake)
  const existing = store.named(projectId, name)
  if (existing === undefined) return
  const advice = existing.download
    ? 'it is being restored; see milena backups progress'
    : 'choose another name with --as; if it was deleted and created again, also name an earlier point with --point'
  throw new BackupError(`the queue ${name} exists, and is never overwritten; ${advice}`)
}

async function whenCreated({ host, metadata }: ServicePort, queue: Queue): Promise<void> {
  for (let waitedMs = 0; metadata.image.topics.byName(topicOf(queue)) === undefined; waitedMs += POLL_MS) {
    if (waitedMs >= CREATION_TIMEOUT_MS) {
      throw new BackupError(`the restore of ${queue.name} is stuck, and keeps trying; see milena problems`)
    }
    await sleep(host.timers, POLL_MS)
  }
}
