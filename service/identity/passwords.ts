// Password hashes, computed in the thread pool, a few at a time.
//
//   hash   "scrypt:" LOG2-N ":" base64(salt) ":" base64(key)      with r = 8 and p = 3

import { scrypt, scryptSync, timingSafeEqual } from 'node:crypto'
import type { Host } from '../../host/host.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'

/** A hash takes 32 MiB at the default cost. An embedded broker's fsyncs share a pool of only four threads with it. */
const MAX_CONCURRENT = 2
const SALT_SIZE = 16
const KEY_SIZE = 32

const toBase64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

export class Passwords {
  readonly #host: Host
  readonly #cost: number
  /** The pool of password checks bounds it, because only an administrator sets a password without a check. */
  readonly #hashes = new Semaphore(MAX_CONCURRENT)

  /** `cost` is the binary logarithm of scrypt's N. */
  constructor(host: Host, cost: number) {
    this.#host = host
    this.#cost = cost
  }

  async hash(password: string): Promise<string> {
    const salt = this.#host.random.fill(new Uint8Array(SALT_SIZE))
    const key = await this.withPermit(() => this.#derive(password, salt, this.#cost))
    return `scrypt:${this.#cost}:${toBase64(salt)}:${toBase64(key)}`
  }

  /** To be called within `withPermit`. Without a hash it takes as long, so that the time does not reveal who exists. */
  async matches(password: string, hash: string | null): Promise<boolean> {
    const [, cost = this.#cost, salt = '', expected = ''] = hash?.split(':') ?? []
    const key = await this.#derive(password, Buffer.from(salt, 'base64'), Number(cost))
    return hash !== null && timingSafeEqual(key, Buffer.from(expected, 'base64'))
  }

  /** Runs `work` when fewer than MAX_CONCURRENT others run. The oldest of the lowest rank is next. */
  withPermit<Result>(work: () => Promise<Result>, rank?: () => number): Promise<Result> {
    return this.#hashes.run(work, rank)
  }

  #derive(password: string, salt: Uint8Array, cost: number): Promise<Buffer> {
    const options = { N: 2 ** cost, r: 8, p: 3, maxmem: 2 ** (cost + 11) + 2 ** 20 }
    const inPool = () =>
      new Promise<Buffer>((resolve, reject) => {
        scrypt(password, salt, KEY_SIZE, options, (error, key) => (error === null ? resolve(key) : reject(error)))
      })
    return this.#host.offload(inPool, () => scryptSync(password, salt, KEY_SIZE, options))
  }
}
