// The etcd that voters run, for simulated machines. Each member has its own log on its own disk, and reaches the others
// only through the tunnels of its node. So every fault of a machine, a disk or the network is also one of the quorum.

// A broker imports these modules on demand, which a simulation cannot wait for.
import '../../../../../../broker/assembly/voter.ts'
import '../../../../../../broker/controller/backends/etcd-backend.ts'
import type { LocalEtcd } from '../../../../../../host/local-etcd.ts'
import type { SimulatedHost, SimulatedNode } from '../../../../../../host/simulated/node.ts'
import type { ModelStore } from '../../etcd/model-store.ts'
import { Database, VERSION } from './gateway.ts'
import type { Member } from './member.ts'
import { ModelProcess } from './process.ts'
import { Sockets } from './sockets.ts'

export class VotersModel {
  readonly database = new Database()
  /** By node id, the last one that was started. */
  readonly #processes = new Map<number, ModelProcess>()

  /** Lets the process that now runs on the machine start members. */
  install(nodeId: number, node: SimulatedNode): void {
    const sockets = new Sockets(node.host as SimulatedHost)
    const etcd: LocalEtcd = {
      findProgram: async () => ({ path: 'etcd', version: VERSION }),
      start: (_program, args, directory, onLine) => {
        const started = new ModelProcess({ node, sockets, database: this.database, args, directory, onLine })
        this.#processes.set(nodeId, started)
        return started
      },
      createSocketDirectory: (path) => sockets.createDirectory(path),
      connect: (path) => sockets.connect(path),
    }
    Object.assign(node.host, { openLocalEtcd: async () => etcd })
  }

  /** The members that run, by node id. */
  get members(): Map<number, Member> {
    return new Map(
      [...this.#processes].flatMap(([id, { isRunning, member }]) => (isRunning && member ? [[id, member]] : [])),
    )
  }

  /** The node whose member leads in the latest term; null if none leads. */
  get leaderId(): number | null {
    const leaders = [...this.members].filter(([, { raft }]) => raft.isLeader)
    return leaders.sort(([, left], [, right]) => right.raft.state.term - left.raft.state.term)[0]?.[0] ?? null
  }

  /** The member that has applied the most, whether or not it still runs. */
  get newest(): Member | undefined {
    const members = [...this.#processes.values()].flatMap(({ member }) => member ?? [])
    return members.sort((left, right) => right.raft.applied - left.raft.applied)[0]
  }

  get store(): ModelStore | undefined {
    return this.newest?.machine.store
  }

  /** kill -9 of the member alone. */
  kill(nodeId: number): void {
    this.#processes.get(nodeId)?.kill()
  }
}
