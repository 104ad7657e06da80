// The separate etcd of `milena cluster`: one member, on loopback ports that are chosen anew at each start.

import { get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { etcdEnvironment } from '../host/real/etcd-process.ts'
import { UsageError } from './arguments.ts'
import { freePorts } from './cluster-nodes.ts'
import { Supervised } from './supervised.ts'

const START_TIMEOUT_MS = 60_000
const POLL_MS = 20
const KEPT_LINES = 5

export class LocalEtcd {
  readonly url: string
  readonly process: Supervised
  #lastLines: string[] = []

  static async spawn(path: string, program = 'etcd'): Promise<LocalEtcd> {
    const [clientPort, peerPort] = await freePorts(2)
    return new LocalEtcd(program, path, `http://127.0.0.1:${clientPort}`, `http://127.0.0.1:${peerPort}`)
  }

  private constructor(program: string, path: string, url: string, peerUrl: string) {
    this.url = url
    const flags = {
      name: 'milena',
      'data-dir': path,
      'listen-client-urls': url,
      'advertise-client-urls': url,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `milena=${peerUrl}`,
      // Without compaction etcd keeps every revision until its quota is full.
      'auto-compaction-mode': 'revision',
      'auto-compaction-retention': '1000',
      // A single member waits for its own election at each start.
      'heartbeat-interval': '20',
      'election-timeout': '200',
      logger: 'zap',
      'log-level': 'warn',
    }
    const keep = (line: string) => {
      this.#lastLines = [...this.#lastLines, line].slice(-KEPT_LINES)
    }
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    this.process = new Supervised(program, args, { env: etcdEnvironment(), onOutput: keep, onErrorOutput: keep })
  }

  /** The end of etcd's log, for an error message. */
  get log(): string {
    return this.#lastLines.map((line) => `\n[etcd] ${line}`).join('')
  }

  /** Throws UsageError. */
  async ready(): Promise<void> {
    const deadline = performance.now() + START_TIMEOUT_MS
    while (!(await isHealthy(this.url))) {
      if (!this.process.isRunning) throw new UsageError(`etcd did not start (${await this.process.ended})${this.log}`)
      if (performance.now() > deadline) throw new UsageError(`etcd is not healthy after a minute${this.log}`)
      await sleep(POLL_MS)
    }
  }
}

function isHealthy(url: string): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get(`${url}/health`, { agent: false, signal: AbortSignal.timeout(2000) }, (response) => {
      response.resume()
      resolve(response.statusCode === 200)
    })
    request.on('error', () => resolve(false))
  })
}
