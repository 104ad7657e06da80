// An etcd member as a child process, and the Unix sockets through which it is reached. The sockets are not a part of
// `Network`, so that no address from a user or a peer can name one.

import type { Connection } from './network.ts'

export interface LocalEtcd {
  /** The first one that `fits`, and otherwise the first one. */
  findProgram(fits?: (version: string) => boolean): Promise<EtcdProgram | { readonly problem: string }>
  /** The process ends when this one does, in whatever way. */
  start(program: EtcdProgram, args: readonly string[], directory: string, onLine: (line: string) => void): EtcdProcess
  /** Replaces what is at `path`. Where that cannot hold sockets, it is temporary. Rejects with NetworkError. */
  createSocketDirectory(path: string): Promise<SocketDirectory>
  /** Rejects with NetworkError. */
  connect(path: string): Promise<Connection>
}

export interface EtcdProgram {
  readonly path: string
  readonly version: string
}

export interface EtcdProcess {
  /** Resolves, to the reason, when the process has ended or could not be started. */
  readonly ended: Promise<string>
  /** Asks for a clean shutdown. */
  stop(): void
  kill(): void
}

/** A directory that only this user can enter. If it or a socket of `listen` is deleted, it is made again. */
export interface SocketDirectory {
  readonly path: string
  /** Rejects with NetworkError. */
  listen(name: string, onConnection: (connection: Connection) => void): Promise<void>
  /** Stops listening, and removes the directory. Open connections stay. */
  close(): void
}
