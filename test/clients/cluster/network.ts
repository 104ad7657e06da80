// A private network of machines for a test. Linux only, as root, with iproute2.
//
// The test runs in a network namespace of its own, which has no way out and routes between the machines. Each machine
// is a further namespace, joined to it by a veth pair. A cut is a routing rule that drops packets without a reply.
// Namespaces end with their processes, so nothing is left behind.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readlinkSync, writeFileSync } from 'node:fs'
import { until } from '../../harness/until.ts'
import { run } from '../harness.ts'

const INSIDE = 'MILENA_TEST_OUTER_NETWORK'
/** The address at which the machines reach the test itself. */
export const ROUTER = '10.77.0.254'

export interface Machine {
  readonly address: string
  /** The words that run a command on this machine. */
  readonly prefix: readonly string[]
}

export const loopback: Machine = { address: '127.0.0.1', prefix: [] }

const namespaceOf = (pid: number | 'self') => readlinkSync(`/proc/${pid}/ns/net`)

export const isInsidePrivateNetwork = (): boolean => ![undefined, namespaceOf('self')].includes(process.env[INSIDE])

/** The shell is process 1, because it reaps orphans and Node does not. */
const OWN_PROCESSES = ['--pid', '--kill-child', '--mount-proc', 'sh', '-c', '"$@"; exit', 'sh']

/**
 * Runs this script again in new network and mount namespaces, and resolves to its exit code. With `endsDaemons`, it
 * also gets a PID namespace, so that even detached processes end with it.
 */
export async function rerunInPrivateNetwork({ endsDaemons = false } = {}): Promise<number> {
  const command = [
    ...(endsDaemons ? OWN_PROCESSES : []),
    process.execPath,
    ...process.execArgv,
    ...process.argv.slice(1),
  ]
  const env = { ...process.env, [INSIDE]: namespaceOf('self') }
  const child = spawn('unshare', ['--net', '--mount', ...command], { env, stdio: 'inherit' })
  process.on('exit', () => child.kill(endsDaemons ? 'SIGKILL' : 'SIGTERM'))
  const [code] = await once(child, 'exit')
  return code ?? 1
}

export class PrivateNetwork {
  #machineCount = 0
  #cuts: string[] = []
  #muted: Machine[] = []

  static async create(): Promise<PrivateNetwork> {
    if (!isInsidePrivateNetwork()) throw new Error('the routes of the real network must not be changed')
    await ip([], ['link set lo up', `address add ${ROUTER}/32 dev lo`])
    writeFileSync('/proc/sys/net/ipv4/ip_forward', '1')
    return new PrivateNetwork()
  }

  async addMachine(): Promise<Machine> {
    const number = ++this.#machineCount
    const address = `10.77.0.${number}`
    const link = `veth${number}`
    // cat holds the namespace until this process ends and closes the pipe.
    const holder = spawn('unshare', ['--net', 'cat'], { stdio: ['pipe', 'ignore', 'inherit'] })
    await once(holder, 'spawn')
    await until('the namespace exists', () => namespaceOf(holder.pid!) !== namespaceOf('self'))
    const prefix = ['nsenter', `--net=/proc/${holder.pid}/ns/net`]
    const pair = `link add name ${link} type veth peer name eth0 netns ${holder.pid}`
    await ip([], [pair, `link set ${link} up`, `route add ${address}/32 dev ${link}`])
    const own = ['link set lo up', 'link set eth0 up', `address add ${address}/32 dev eth0`]
    await ip(prefix, [...own, `route add 10.77.0.0/24 via ${ROUTER} dev eth0 onlink`])
    return { address, prefix }
  }

  /** Gives a machine that still has its first address another one. */
  async readdress({ address: old, prefix }: Machine): Promise<Machine> {
    const address = `10.77.0.${++this.#machineCount}`
    await ip([], [`route add ${address}/32 dev veth${old.split('.')[3]}`])
    await ip(prefix, [`address add ${address}/32 dev eth0`, `address delete ${old}/32 dev eth0`])
    return { address, prefix }
  }

  /** Drops every packet from one of `senders` to one of `receivers`. */
  async cutOneWay(senders: readonly Machine[], receivers: readonly Machine[]): Promise<void> {
    const cuts = senders.flatMap((from) => receivers.map((to) => `from ${from.address} to ${to.address} blackhole`))
    this.#cuts.push(...cuts)
    await ip(
      [],
      cuts.map((cut) => `rule add ${cut}`),
    )
  }

  async cut(some: readonly Machine[], others: readonly Machine[]): Promise<void> {
    await this.cutOneWay(some, others)
    await this.cutOneWay(others, some)
  }

  /** Drops the machine's packets to the test and its clients. */
  async mute(machine: Machine): Promise<void> {
    this.#muted.push(machine)
    await ip(machine.prefix, [`rule add to ${ROUTER} blackhole`])
  }

  async heal(): Promise<void> {
    for (const { prefix } of this.#muted.splice(0)) await ip(prefix, [`rule delete to ${ROUTER} blackhole`])
    await ip(
      [],
      this.#cuts.splice(0).map((cut) => `rule delete ${cut}`),
    )
  }
}

async function ip(prefix: readonly string[], commands: readonly string[]): Promise<void> {
  const [command = 'ip', ...args] = [...prefix, 'ip', '-batch', '-']
  await run(command, args, { input: commands.map((line) => `${line}\n`).join('') })
}
