// The scenarios of the catalog: its entries, and the topics that its leader creates and deletes for a queue.

import { strict as assert } from 'node:assert'
import {
  ABSENT,
  ANY_REVISION,
  CatalogUnavailable,
  catalogKind,
  put,
} from '../../../broker/coordinator/catalog/entries.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import type { Scenario, Trial } from './every-message.ts'
import { QUEUE_PROPERTIES, restClient } from './queues.ts'
import { CONTROLLER, FOLLOWER, OLD_LEADER, REPLICAS, type ScriptedCluster } from './scripted-cluster.ts'

const NUMBERS = catalogKind<number>('number')
const NODES = [CONTROLLER, ...REPLICAS]

export const CATALOG_SCENARIOS: Scenario[] = [
  { name: 'catalog', prepare: prepareEntries },
  {
    name: 'catalog/queue',
    properties: QUEUE_PROPERTIES,
    isTarget: ({ kind }) => /^(WriteCatalog|Envelope|CreateTopics)$/.test(kind),
    prepare: prepareQueue,
  },
]

/** Resolves to null if the outcome is unknown. */
function orUnknown<Result>(promise: Promise<Result>): Promise<Result | null> {
  return promise.catch((error) => {
    if (error instanceof CatalogUnavailable) return null
    throw error
  })
}

/** A confirmed write stays until a later one, no view goes back, and of two writes on one revision one at most wins. */
async function prepareEntries(cluster: ScriptedCluster): Promise<Trial> {
  const catalogOf = (id: number) => cluster.services(id).catalog
  const confirmed = new Map<string, number>()
  const usedRevisions = new Set<number>()
  let count = 0
  let operation: Promise<unknown> = Promise.resolve()

  /** Each write also has an entry of its own, so that a later write cannot hide its loss. */
  async function write(id: number, key: string, revision: number): Promise<boolean | null> {
    const number = ++count
    const changes = [put(NUMBERS, key, number, revision), put(NUMBERS, `write ${number}`, number, ANY_REVISION)]
    const isWritten = await orUnknown(catalogOf(id).write(changes))
    if (isWritten) confirmed.set(`write ${number}`, number)
    return isWritten
  }

  async function compareAndSet(id: number): Promise<boolean> {
    const revision = catalogOf(id).get(NUMBERS, 'conditional')?.revision ?? ABSENT
    if (!(await write(id, 'conditional', revision))) return false
    assert.ok(!usedRevisions.has(revision), `only one write replaces revision ${revision}`)
    usedRevisions.add(revision)
    return true
  }

  /** After a write with an unknown outcome, the entry may get its value at any time. */
  let isLastKnown = true
  async function overwrite(id: number): Promise<void> {
    const number = count + 1
    confirmed.delete('last')
    isLastKnown &&= (await write(id, 'last', ANY_REVISION)) === true
    if (isLastKnown) confirmed.set('last', number)
  }

  async function read(id: number): Promise<boolean> {
    const expected = [...confirmed]
    if ((await orUnknown(catalogOf(id).sync())) === null) return false
    for (const [key, number] of expected) {
      const value = catalogOf(id).get(NUMBERS, key)?.value ?? 0
      assert.ok(value >= number, `node ${id} has ${value} for "${key}", after the write ${number} was confirmed`)
    }
    return true
  }

  cluster.subject = CATALOG_TOPIC
  await cluster.runUntilSettled(overwrite(CONTROLLER).then(() => cluster.placeTopics([CATALOG_TOPIC])))
  return {
    operate: () => (operation = overwrite(FOLLOWER).then(() => compareAndSet(FOLLOWER))),
    async work(deliver) {
      await cluster.until('a write wins', () => compareAndSet(CONTROLLER))
      await cluster.until('the catalog is read', () => read(CONTROLLER))
      await operation
      await overwrite(CONTROLLER)
      await Promise.all([deliver(), compareAndSet(CONTROLLER)])
    },
    probe: () => compareAndSet(OLD_LEADER),
    async check() {
      for (const id of NODES) await cluster.until('the catalog is read', () => read(id))
      const [first, ...others] = NODES.map((id) => new Set(catalogOf(id).list(NUMBERS)))
      for (const entries of others) assert.deepEqual(entries, first, 'all nodes have the same entries')
    },
  }
}

/** A queue is created, and the further work deletes it. A late request of the catalog's leader brings no topic back. */
async function prepareQueue(cluster: ScriptedCluster): Promise<Trial> {
  const call = await restClient(cluster)
  const queueTopics = () =>
    [...cluster.services(CONTROLLER).metadata.image.topics.values()].filter(({ name }) => !name.startsWith('__'))
  const check = async () => assert.deepEqual(queueTopics().length, 0, 'a deleted queue has no topic')
  let operation: Promise<unknown> = Promise.resolve()

  async function deleteAll(): Promise<boolean> {
    const listed = await call(CONTROLLER, 'GET', '/queues')
    for (const { id } of listed?.body.queues ?? []) await call(CONTROLLER, 'DELETE', `/queues/${id}`)
    return listed?.body.queues.length === 0 && queueTopics().length === 0
  }

  cluster.subject = CATALOG_TOPIC
  await cluster.runUntilSettled(cluster.placeTopics([CATALOG_TOPIC]))
  return {
    operate: () => (operation = call(CONTROLLER, 'POST', '/queues', { name: 'jobs' })),
    async work(deliver) {
      const isCreated = (await operation) !== null
      await cluster.until('the queue is deleted', deleteAll)
      // A creation with an unknown outcome may itself be the late message.
      const watch = () => isCreated && assert.equal(queueTopics().length, 0, 'a deleted queue has no topic')
      cluster.traffic.observers.push(watch)
      await deliver()
      await cluster.until('the queue is deleted', deleteAll)
    },
    check,
  }
}
