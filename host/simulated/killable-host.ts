// A process inside this process: it has the real clock and network, a disk in memory, and can be killed. After the kill
// none of its callbacks runs, and its ports and connections are closed, as the operating system would close them.

import type { Host, Timer } from '../host.ts'
import type { Connection, Network } from '../network.ts'
import { afterMicrotasks } from '../scheduling/microtask.ts'
import { Scheduler } from '../scheduling/scheduler.ts'
import { sleep } from '../scheduling/sleep.ts'
import type { StartThread, Thread, ThreadOptions } from '../thread.ts'
import type { SimulatedDisk } from './disk.ts'

export interface KillableHost {
  readonly host: Host
  /** Resolves when the ports are free. What was written stays on the disk, synced or not. */
  kill(): Promise<void>
}

/** What the process holds outside itself, each as the function that releases it. */
type Release = () => void | Promise<void>

class Resources {
  isAlive = true
  readonly #releases = new Set<Release>()

  /** Returns the function that forgets the resource again. */
  add(release: Release): () => void {
    this.#releases.add(release)
    return () => void this.#releases.delete(release)
  }

  /** Never settles once the process is dead. A result that arrives then goes to `discard`. */
  settle<Result>(work: Promise<Result>, discard?: (result: Result) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      work.then(
        (result) => (this.isAlive ? resolve(result) : discard?.(result)),
        (error: unknown) => this.isAlive && reject(error),
      )
    })
  }

  async releaseAll(): Promise<void> {
    this.isAlive = false
    await Promise.all([...this.#releases].map((release) => release()))
  }
}

export function killableHost(real: Host, disk: SimulatedDisk): KillableHost {
  const resources = new Resources()
  const whileAlive = (run: () => void) => () => {
    if (resources.isAlive) run()
  }
  const timer = (create: (forget: () => void) => Timer): Timer => {
    const forget = resources.add(() => created.cancel())
    const created = create(forget)
    return {
      cancel: () => {
        forget()
        created.cancel()
      },
    }
  }
  const endOfTurn = (run: () => void) => real.timers.endOfTurn(whileAlive(run))
  // The subscription to a shortage of descriptors would outlive the kill, and files in memory take none.
  const { descriptors: _, hold, startThread, ...shared } = real
  const host: Host = {
    ...shared,
    timers: {
      endOfTurn,
      scheduler: new Scheduler({
        monotonic: () => real.clock.monotonic(),
        endOfTurn,
        afterMicrotasks: (run) => afterMicrotasks(whileAlive(run)),
      }),
      after: (delayMs, run) =>
        timer((forget) =>
          real.timers.after(delayMs, () => {
            forget()
            whileAlive(run)()
          }),
        ),
    },
    disk: disk.session((_delayMs, run) => endOfTurn(run)),
    configDisk: real.disk,
    startBroker: undefined,
    openLocalEtcd: undefined,
    network: killableNetwork(real.network, resources),
    http: {
      listen: (...args) => listening(real.http.listen(...args), resources),
      send: (request) => resources.settle(real.http.send(request)),
      clientOn: (connection) => real.http.clientOn(connection),
    },
    offload: (inPool, inline) => resources.settle(real.offload(inPool, inline)),
    ...(hold && { hold: () => timer(hold) }),
    startThread: startThread && killableThreads(startThread, resources),
  }
  const kill = async (): Promise<void> => {
    const held = hold?.()
    // At the start of a timer's callback no promise continuation of the process is pending.
    await sleep(real.timers, 0)
    await resources.releaseAll()
    disk.kill()
    held?.cancel()
  }
  return { host, kill }
}

function killableThreads(start: StartThread, resources: Resources): StartThread {
  return async <Request, Response>(options: ThreadOptions): Promise<Thread<Request, Response>> => {
    const kill = (thread: Thread<Request, Response>) => thread.stop(new Error('the process was killed'))
    const thread = await resources.settle(start<Request, Response>(options), kill)
    const forget = resources.add(() => kill(thread))
    return {
      get isAlive() {
        return thread.isAlive
      },
      call: (request) => resources.settle(thread.call(request).finally(() => thread.isAlive || forget())),
      stop: (reason) => resources.settle(thread.stop(reason).finally(forget)),
    }
  }
}

function killableNetwork(real: Network, resources: Resources): Network {
  return {
    listen: (address, onConnection, tls) =>
      listening(
        real.listen(
          address,
          (connection) => {
            if (resources.isAlive) onConnection(killableConnection(connection, resources))
            else connection.destroy()
          },
          tls,
        ),
        resources,
      ),
    connect: (address, tls) =>
      resources.settle(
        real.connect(address, tls).then((connection) => killableConnection(connection, resources)),
        (connection) => connection.destroy(),
      ),
    checkTls: (options) => resources.settle(real.checkTls(options)),
    rehearseTls: (client, server) => resources.settle(real.rehearseTls(client, server)),
    addressesOf: (name) => resources.settle(real.addressesOf(name)),
    ownAddresses: () => real.ownAddresses(),
    ownName: () => resources.settle(real.ownName()),
  }
}

async function listening<Address>(
  opening: Promise<{ address: Address; close(drainMs?: number): Promise<void> }>,
  resources: Resources,
) {
  const listener = await resources.settle(opening, (late) => void late.close())
  const forget = resources.add(() => listener.close())
  const close = (drainMs?: number) => resources.settle(listener.close(drainMs).finally(forget))
  return { address: listener.address, close }
}

function killableConnection(real: Connection, resources: Resources): Connection {
  const forget = resources.add(() => real.destroy())
  return {
    remote: real.remote,
    local: real.local,
    get peerCertificate() {
      return real.peerCertificate ?? null
    },
    set onHandshake(run: (() => void) | null) {
      real.onHandshake = () => resources.isAlive && run?.()
    },
    start: (events) =>
      real.start({
        onBytes: (bytes) => resources.isAlive && events.onBytes(bytes),
        receiveInto: () => (resources.isAlive ? (events.receiveInto?.() ?? null) : null),
        onDrain: () => resources.isAlive && events.onDrain(),
        onEnd: () => (resources.isAlive && events.onEnd ? events.onEnd() : real.end()),
        onClose: (error) => {
          forget()
          if (resources.isAlive) events.onClose(error)
        },
      }),
    write: (chunks) => real.write(chunks),
    unsentSize: () => real.unsentSize(),
    pause: () => real.pause(),
    resume: () => real.resume(),
    end: () => real.end(),
    destroy: () => real.destroy(),
    reset: () => real.reset(),
  }
}
