// What the steps of `milena servers` share: the directory, a connection to the cluster, and a way to wait.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { WireClient } from '../../client/connection/wire-client.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { kafkaTarget } from '../connection/kafka-target.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import type { InitDirectory } from '../init/directory.ts'
import { folderOf } from '../init/plan.ts'
import { addressOf } from '../init/settings.ts'
import type { Service } from './service.ts'
import { SshConnection } from './ssh.ts'

const POLL_MS = 500
/** How often a wait for a node asks its server whether that has exited. */
const WATCH_MS = 2000

interface JobOptions {
  readonly waitMs: number
  readonly absentIds: readonly number[]
  readonly sshUser: string | undefined
}

/** Holds its connections to the servers until `close`. */
export class Job {
  readonly context: Context
  readonly directory: InitDirectory
  /** The ids of the nodes whose servers are left out. */
  readonly absentIds: readonly number[]
  readonly #waitMs: number
  readonly #sshUser: string | undefined
  readonly #connections = new Map<string, SshConnection>()

  constructor(context: Context, directory: InitDirectory, { waitMs, absentIds, sshUser }: JobOptions) {
    this.context = context
    this.directory = directory
    this.#waitMs = waitMs
    this.absentIds = absentIds
    this.#sshUser = sshUser
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close()
  }

  connectionTo(host: string): SshConnection {
    const connection = this.#connections.get(host) ?? new SshConnection(host, this.#sshUser, this.context.output)
    this.#connections.set(host, connection)
    return connection
  }

  note(text: string): void {
    this.context.output.note(text)
  }

  /**
   * Repeats `attempt` while it fails or returns the reason to wait. It ends early if a `watched` node exits.
   * Rejects with CommandFailure, or with an AbortError.
   */
  async until(goal: string, attempt: () => Promise<string | null>, watched: readonly Service[] = []): Promise<void> {
    const signal = this.context.interruption()
    const endMs = performance.now() + this.#waitMs
    for (let watchedMs = performance.now(); ; await sleep(POLL_MS, null, { signal })) {
      signal.throwIfAborted()
      const reason = await attempt().catch(reasonOf)
      if (reason === null) return signal.throwIfAborted()
      if (performance.now() > endMs) {
        const hint = 'Run the command again to go on from here.'
        throw new CommandFailure(`gave up waiting until ${goal}: ${reason}`, ExitCode.FAILED, hint)
      }
      this.context.output.progress(`Waiting until ${goal}: ${reason}`)
      if (performance.now() - watchedMs < WATCH_MS) continue
      for (const service of watched) await service.checkRunning()
      watchedMs = performance.now()
    }
  }

  /**
   * Logs in with a node's certificate, which needs no password and cannot reach another cluster, as a profile could.
   * The client is a new one, because jobs change addresses and certificates. It asks the node `aboutId` last.
   */
  async withKafka<Result>(use: (client: KafkaClient) => Promise<Result>, aboutId?: number): Promise<Result> {
    const { context } = this
    const { plan, root } = this.directory
    const isLast = (id: number) => Number(id === aboutId || this.absentIds.includes(id))
    const nodes = plan.nodes.toSorted((a, b) => isLast(a.id) - isLast(b.id))
    const file = (name: string) => join(root, folderOf(nodes[0]!), name)
    const bootstrap = nodes.map((node) => addressOf(plan, node, 'nodes')).join()
    const settings = { bootstrap, ca: file('ca.pem'), cert: file('node.pem'), key: file('node.pem') }
    const host = await context.host()
    const client = new WireClient(host, await kafkaTarget(host, settings, context.surroundings))
    try {
      return await use(client)
    } finally {
      client.close()
    }
  }
}

/** For `catch`. A bug is thrown on. */
export function reasonOf(error: unknown): string {
  if (error instanceof CommandFailure || error instanceof ClientError) return error.message
  throw error
}
