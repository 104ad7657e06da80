// Creates the parts that produce, fetch and deliver records, and collects all that handlers use.

import { deadLetterTargets } from '../../service/queues/dead-letter-targets.ts'
import { StorageQuota } from '../../service/queues/storage-quota.ts'
import { servedApis } from '../api/handlers/handler.ts'
import { clientHandlers } from '../api/handlers/table.ts'
import { createTopicLimit } from '../api/handlers/topics/auto-create.ts'
import { BROKER, LocalClient } from '../api/local-client/local-client.ts'
import type { ControlServices, Services } from '../api/services.ts'
import { heapLimit } from '../config/state-limits.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { FetchService } from '../data/fetch/fetch-service.ts'
import { FetchSessions } from '../data/fetch/fetch-sessions.ts'
import { OldFormats } from '../data/old-formats/old-formats.ts'
import { BrokerProducer } from '../data/produce/broker-producer.ts'
import { SchemaRefusals } from '../data/produce/schema-refusals.ts'
import { SchemaValidation } from '../data/produce/schema-validation.ts'
import { StorageLimit } from '../data/produce/storage-limit.ts'
import { ValidationQueue } from '../data/produce/validation-queue.ts'
import { Cancellation } from '../delivery/cancel/cancellation.ts'
import { Deduplication } from '../delivery/deduplication/deduplication.ts'
import { Delay } from '../delivery/delay/delay.ts'
import { IdIndexer } from '../delivery/jobs/id-indexer.ts'
import { IdSearch } from '../delivery/jobs/id-search.ts'
import { Jobs } from '../delivery/jobs/jobs.ts'
import { Authorities } from '../delivery/limits/authorities.ts'
import { Progress } from '../delivery/results/progress.ts'
import { ResultWriter } from '../delivery/results/result-writer.ts'
import { Results } from '../delivery/results/results.ts'
import { SessionlessDelivery } from '../delivery/sessionless/sessionless-delivery.ts'
import { createSharePartitions } from '../delivery/share/share-services.ts'
import { GroupStalls } from '../metrics/group-stalls.ts'
import { MirrorsOnDemand } from '../mirror/on-demand.ts'
import { MemoryBudget } from '../network/memory-budget.ts'
import { Problems } from '../problems/problems.ts'
import { protectionOf } from './protection.ts'
import type { CatalogAndKeys, Replication } from './replication.ts'
import type { NodeSetup } from './setup.ts'

/** For the reads of all followers together: six fetches of the default replica.fetch.response.max.bytes. */
const FOLLOWER_FETCH_MEMORY = 64 * 1024 * 1024

export function createServices(
  node: NodeSetup,
  controlServices: ControlServices,
  control: ControlPlane,
  replication: Replication,
  { catalog, encryption }: CatalogAndKeys,
  tiering: Services['tiering'],
): { services: Services; localClient: LocalClient } {
  const { host, config, nodeId, hostOf, shutdownHooks } = node
  const { metadata } = controlServices
  const { replicas, router, calls, leadership, coordinators, createTopics, moves, moved } = replication
  const { shareState, verifier, producerIds } = coordinators
  const { requests: requestMemory, responses: consumerMemory } = node.budgets
  const queueStorage = new StorageQuota({ host: hostOf('service'), nodeId, config, metadata, replicas, catalog, calls })
  shutdownHooks.push(() => queueStorage.stop())
  const schemaValidation = new SchemaValidation(new SchemaRefusals(host.clock, metadata))
  const validations = new ValidationQueue(host, requestMemory, schemaValidation)
  const producing = { replicas, router, leadership, verifier, requestMemory, validations, queueStorage }
  const shares = createSharePartitions({
    ...producing,
    host: hostOf('shares'),
    config,
    metadata,
    shareState,
    producerIds,
    calls,
    controller: control.channel,
    authorizer: controlServices.authorizer,
    encryption,
    createTopics,
  })
  replication.holds.shares = shares
  replication.expiryWatch.shares = shares
  const followerMemory = new MemoryBudget(FOLLOWER_FETCH_MEMORY)
  shutdownHooks.push(() => shares.close())
  const resultWriter = new ResultWriter({ host, copySender: shares.copySender, encryption })
  const sessionless = new SessionlessDelivery({
    resultWriter,
    progress: new Progress(),
    host,
    config,
    nodeId,
    metadata,
    replicas,
    responseMemory: consumerMemory,
    calls,
    shares,
  })
  shutdownHooks.push(() => sessionless.close())
  const authorities = new Authorities({ host, metadata, replicas, calls, shareState, shares, sessionless })
  shutdownHooks.push(() => authorities.close())
  const producer = new BrokerProducer({ ...producing, host, config, metadata, producerIds })
  shutdownHooks.push(() => producer.close())
  const deduplication = new Deduplication({ host, config, metadata, replicas, calls, shares, queueStorage })
  shutdownHooks.push(() => deduplication.close())
  const delay = new Delay({ host, config, metadata, replicas, calls, producerIds, encryption, moves, moved, shares })
  shutdownHooks.push(() => delay.close())
  const storageLimit = new StorageLimit({ host: hostOf('storage'), config, metadata, replicas, calls })
  shutdownHooks.push(() => storageLimit.stop())
  const fetches = new FetchService({
    host,
    replicas,
    metadata,
    leadership,
    consumerMemory,
    followerMemory,
  })
  const { partitions } = sessionless
  const jobParts = { host, metadata, replicas, calls, shares, delay, partitions, search: new IdSearch(host) }
  const idIndexer = new IdIndexer(jobParts)
  shutdownHooks.push(() => idIndexer.stop())
  const results = new Results(jobParts, nodeId, resultWriter)
  shutdownHooks.push(() => results.close())
  const services: Services = {
    ...controlServices,
    ...producing,
    schemaValidation,
    responseMemory: consumerMemory,
    fetches,
    oldFormats: new OldFormats({
      host,
      fetches,
      responseMemory: consumerMemory,
      counts: controlServices.requestMetrics,
    }),
    fetchSessions: new FetchSessions(
      config.get('max.incremental.fetch.session.cache.slots'),
      host.clock,
      host.random,
      heapLimit(host, 'fetchSessions'),
    ),
    ...coordinators,
    queueGroups: replication.expiryWatch,
    privateCalls: calls,
    clusterClock: node.clock,
    protection: () => protectionOf(node),
    catalog,
    encryption,
    shares,
    servedApis: servedApis(clientHandlers(control.sharedListener), node.config.get('milena.old.api.versions.enable')),
    sessionless,
    producer,
    deduplication,
    delay,
    cancellation: new Cancellation(jobParts),
    jobs: new Jobs(jobParts),
    results,
    mirrors: new MirrorsOnDemand(),
    problems: new Problems({ host, nodeId, metadata, privateCalls: calls }),
    storageLimit,
    tiering,
    topicLimit: createTopicLimit({ host, config, replicas }),
    groupStalls: new GroupStalls({
      host,
      config,
      metadata,
      router,
      calls,
      shares,
      client: () => localClient.as(BROKER),
      deadLetterTargets: () => deadLetterTargets(catalog),
    }),
    clientAs: (caller) => localClient.as(caller),
  }
  const localClient = new LocalClient(services)
  return { services, localClient }
}
