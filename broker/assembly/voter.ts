// The steps of a start that concern a voter. Its member outlasts the node's other parts, which a restore stops and
// starts again, because the quorum has to go on meanwhile.

import type { Host } from '../../host/host.ts'
import { NetworkError } from '../../host/network.ts'
import { refuseOtherNode } from '../../storage/directory/meta-properties.ts'
import { servedApis } from '../api/handlers/handler.ts'
import { controllerHandlersOf } from '../api/handlers/table.ts'
import { VoterDispatch } from '../api/voter-dispatch.ts'
import { logDirPaths } from '../config/log-dir-path.ts'
import { imageOf, readBrokerFiles } from '../controller/backends/metadata-copy.ts'
import { hasMetadata } from '../controller/backends/start/directories.ts'
import type { VoterAccess } from '../controller/backends/voters/access.ts'
import { readRecord, VoterDirectory } from '../controller/backends/voters/directory.ts'
import { type Beginning, readBeginning } from '../controller/backends/voters/intent.ts'
import { responsesIn } from '../controller/backends/voters/known-voters.ts'
import { type StoredState, Voter } from '../controller/backends/voters/voter.ts'
import { MetadataImage } from '../metadata/image.ts'
import type { RequestDispatcher } from '../network/dispatcher.ts'
import type { ListenerAddress } from '../network/listeners.ts'
import { checkLogDirs, identityOf } from '../replication/log-dirs/open-log-dirs.ts'
import type { AccessServices } from '../security/acl/access.ts'
import { Authorizer } from '../security/acl/authorizer.ts'
import { NO_AUDIT } from '../security/audit/audit.ts'
import { type BoundPorts, takePorts } from './control.ts'
import { findEtcd } from './find-etcd.ts'
import { ConfigError } from './options.ts'
import type { NodeSetup } from './setup.ts'
import { type ShutdownHook, shutDown } from './shutdown.ts'
import { until } from './until.ts'

/** Writes nothing. Resolves to what runs the member. Rejects with ConfigError or StorageFault. */
export async function checkVoter(node: NodeSetup) {
  const { host, config, nodeId } = node
  const { disk } = host
  const clusterId = checkLogDirs(disk, config, null)
  for (const path of [...logDirPaths(config.get('log.dirs')), config.metadataDirPath]) {
    const identity = identityOf(disk, path)
    if (identity !== null) refuseOtherNode(path, identity, nodeId)
  }
  const beginning = await readBeginning(node)
  readRecord(disk, config)
  return { ...(await findEtcd(host)), beginning, clusterId }
}

/** One for the life of the process. */
export class VoterRole {
  readonly #shutdownHooks: ShutdownHook[] = []
  #voter: Voter | null = null
  #dispatch: VoterDispatch | null = null
  #access: AccessServices | null = null
  /** Shared by the logins from before the metadata is loaded. */
  #early = { isRevoked: false }

  /** Binds all ports, serves the other voters, and resolves when this one belongs to their quorum or observes it. */
  async join(node: NodeSetup): Promise<{ ports: BoundPorts; voters: VoterAccess }> {
    const { host, config, sasl } = node
    const checked = this.#voter === null ? await checkVoter(node) : null
    const ports = await takePorts(node)
    if (checked !== null) this.#voter = await this.#create(node, checked, ports)
    const voter = this.#voter!
    const isNew = !voter.hasMember
    const metadata = { image: MetadataImage.empty }
    this.#access = { authorizer: new Authorizer(config, metadata), audit: NO_AUDIT, metadata }
    if (sasl !== null) {
      const { copy } = readBrokerFiles(host, logDirPaths(config.get('log.dirs')), null)
      if (copy !== null) sasl.useCopy(imageOf(copy))
    }
    const apis = servedApis(controllerHandlersOf(config.role))
    const access = () => this.#access!
    this.#dispatch = new VoterDispatch({
      host: node.hostOf('network'),
      voter,
      sasl,
      servedApis: apis,
      access,
      early: () => this.#early,
    })
    voter.known.connectAs(node)
    if (checked !== null) voter.start()
    ports.controller!.serve(this.#dispatch)
    // A new member counts for the majority only once it has the state, so the node is not ready before that.
    const joined = () => {
      if (voter.place.refusal !== null) throw new ConfigError(voter.place.refusal)
      return isNew && voter.place.problem !== null ? null : voter.access
    }
    const voters = await until(node, 'the other voters', joined, () => voter.place.problem)
    if (!hasMetadata(host.disk, config)) await awaitRestorer(node, voter, voters)
    return { ports, voters }
  }

  /** Once the metadata is loaded: the listener takes the requests to a controller, and the ACLs apply. */
  serve(
    { shutdownHooks, listeners }: NodeSetup,
    ports: BoundPorts,
    ordinary: RequestDispatcher,
    access: AccessServices,
  ): void {
    const dispatch = this.#dispatch!
    // The metadata may have withdrawn a user or an authority that was accepted until now. The members connect again.
    this.#early.isRevoked = listeners.controllers.some(({ protocol }) => protocol !== 'PLAINTEXT')
    if (this.#early.isRevoked) ports.controller!.disconnectAll()
    this.#early = { isRevoked: false }
    // A cluster with topics is never restored, and the node's further cores must not wait for that.
    if (access.metadata.image.topics.size > 0) this.#voter!.beginsRestore = false
    dispatch.ordinary = ordinary
    this.#access = access
    shutdownHooks.push(() => {
      dispatch.ordinary = null
      this.#access = { ...access, audit: NO_AUDIT }
      ports.controller!.disconnectAll()
    })
  }

  /** After the first start of the node's parts, the metadata tells the other voters whether there is a restore. */
  onRoundEnded(): void {
    if (this.#voter !== null) this.#voter.beginsRestore = false
  }

  stop(host: Host): Promise<void> {
    return shutDown(host, this.#shutdownHooks)
  }

  async #create(node: NodeSetup, checked: Awaited<ReturnType<typeof checkVoter>>, ports: BoundPorts): Promise<Voter> {
    const { config } = node
    const host = node.hostOf('controller')
    const directory = new VoterDirectory(host, config)
    this.#shutdownHooks.push(() => directory.close())
    const sockets = await checked.etcd.createSocketDirectory(`${directory.path}/sockets`).catch((error: unknown) => {
      throw error instanceof NetworkError ? new ConfigError(error.message) : error
    })
    this.#shutdownHooks.push(() => sockets.close())
    const storedState = storedStateReader(node, checked.clusterId)
    const endpoints = ownEndpoints(node, checked.beginning, ports)
    const voter = new Voter({ ...checked, host, config, endpoints, directory, sockets, storedState })
    this.#shutdownHooks.push(() => voter.stop())
    voter.beginsRestore = config.get('milena.remote.restore')
    return voter
  }
}

/** Every other node asks once a second, and nothing changes once the directories belong to a cluster. */
function storedStateReader({ host: { disk }, config }: NodeSetup, wantedClusterId: string | null): () => StoredState {
  let last: StoredState | null = null
  return () => {
    if (last?.hasMetadata && last.directoryId !== null) return last
    const paths = [config.metadataDirPath, ...logDirPaths(config.get('log.dirs'))]
    const identity = paths.map((path) => identityOf(disk, path)).find((one) => one !== null)
    last = {
      clusterId: identity?.clusterId ?? wantedClusterId,
      directoryId: identity?.directoryId ?? null,
      hasMetadata: hasMetadata(disk, config),
    }
    return last
  }
}

/** A voter's own entry in controller.quorum.voters is what the others have, whatever it advertises. */
function ownEndpoints({ nodeId }: NodeSetup, { namedVoters }: Beginning, ports: BoundPorts): ListenerAddress[] {
  const own = namedVoters.find((voter) => voter.nodeId === nodeId)
  return ports.controllerListeners.flatMap(({ advertised }, at) => {
    if (advertised === null) return []
    const { name, host, port } = advertised
    return { name, host: own?.host ?? host, port: at === 0 ? (own?.port ?? port) : port }
  })
}

/**
 * A restore begins on the first node of a cluster, but voters can only start together. So new voters wait for the first
 * one that has been asked to restore, also while it is down after a failed attempt.
 */
async function awaitRestorer(node: NodeSetup, voter: Voter, access: VoterAccess): Promise<void> {
  const responses = [voter.describe(), ...responsesIn(await voter.known.poll())]
  const voterIds = access.voters.map(({ nodeId }) => nodeId)
  const ids = responses.flatMap(({ nodeId, beginsRestore }) =>
    beginsRestore && voterIds.includes(nodeId) ? nodeId : [],
  )
  const restorerId = Math.min(...ids)
  if (ids.length === 0 || restorerId === node.nodeId) return
  node.host.logger.info('restore: this node waits until another voter has begun it', { restorerId })
  await until(node, `voter ${restorerId} to begin the restore`, async () => {
    const found = await voter.known.describe(restorerId)
    return typeof found !== 'string' && !found.beginsRestore
  })
}
