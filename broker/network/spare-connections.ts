// A few connections beyond a broker's limits, so that it can still be asked who has used those up. A connection is kept
// only if its first request has the client id of the command line, or that with which brokers collect the list of
// problems. Anybody can claim those, but gains no more than a short time on one of these connections: the logins and
// the ACLs apply as on any other.
//
// A new connection is never turned away. It replaces one of the address, or of the client id, that has most.

import type { Timer, Timers } from '../../host/host.ts'
import { Holdings } from '../../host/memory/holdings.ts'
import { clientIdOf } from './clients/client-list.ts'
import type { ClientConnection } from './connection.ts'
import type { RequestDispatcher } from './dispatcher.ts'

const OPERATOR_ID = /^(milena|milena-doctor|broker-\d+)$/
/** Together they fit into the descriptors that clients leave free under a `ulimit -n` of 1,024. */
const MAX_UNIDENTIFIED = 8
const MAX_IDENTIFIED = 16
/** For the TLS handshake and the first request. */
const IDENTIFICATION_MS = 1_000
const LIFETIME_MS = 60_000

interface Spare {
  readonly connection: ClientConnection
  readonly onRefused: () => void
  isIdentified: boolean
  timer: Timer
}

export class SpareConnections {
  readonly #timers: Timers
  readonly #byId = new Map<number, Spare>()
  readonly #unidentified = new Holdings<Spare>()
  readonly #identified = new Holdings<Spare>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** The connection must use the dispatcher that `guard` returns. */
  add(connection: ClientConnection, onRefused: () => void): void {
    const timer = this.#timers.after(IDENTIFICATION_MS, () => this.#close(spare))
    const spare = { connection, onRefused, isIdentified: false, timer }
    if (this.#unidentified.total >= MAX_UNIDENTIFIED) this.#close(this.#unidentified.firstToGo()!)
    this.#byId.set(connection.peer.connectionId, spare)
    this.#unidentified.set(spare, connection.peer.host, 1)
  }

  onClose({ peer }: ClientConnection): void {
    const spare = this.#byId.get(peer.connectionId)
    if (spare !== undefined) this.#forget(spare)
  }

  closeAll(): void {
    for (const spare of this.#byId.values()) this.#close(spare)
  }

  guard(dispatcher: RequestDispatcher): RequestDispatcher {
    return {
      mayOverlap: (frame) => dispatcher.mayOverlap(frame),
      workOf: (frame, peer) => dispatcher.workOf(frame, peer),
      pauseMs: (peer, frame) => dispatcher.pauseMs?.(peer, frame) ?? 0,
      forget: (peer) => dispatcher.forget(peer),
      dispatch: (frame, peer, slot) => {
        const spare = this.#byId.get(peer.connectionId)
        if (spare?.isIdentified || (spare && this.#identify(spare, frame))) dispatcher.dispatch(frame, peer, slot)
        else slot.reply({ close: null })
      },
    }
  }

  #identify(spare: Spare, frame: Uint8Array): boolean {
    const clientId = clientIdOf(frame) ?? ''
    if (!OPERATOR_ID.test(clientId)) return false
    if (this.#identified.total >= MAX_IDENTIFIED) this.#close(this.#identified.firstToGo()!)
    spare.isIdentified = true
    spare.timer.cancel()
    spare.timer = this.#timers.after(LIFETIME_MS, () => this.#close(spare))
    this.#unidentified.remove(spare)
    this.#identified.set(spare, `${spare.connection.peer.host} ${clientId}`, 1)
    return true
  }

  #close(spare: Spare): void {
    this.#forget(spare)
    spare.connection.destroy()
  }

  #forget(spare: Spare): void {
    spare.timer.cancel()
    this.#byId.delete(spare.connection.peer.connectionId)
    this.#unidentified.remove(spare)
    this.#identified.remove(spare)
    if (!spare.isIdentified) spare.onRefused()
  }
}
