// The copies that nodes have put into etcd because they refuse its log, so that one command can compare them all.
//
//   /milena/<name>/copies/<broker id>             JSON: what the broker has seen, and its node's instances
//                 /copy-parts/<position>/<part>   a copy's file; brokers with the same metadata share one
//
// A broker removes its key when it has accepted the log again, and the last one removes the parts.

import type { Host } from '../../../../host/host.ts'
import { crc32c } from '../../../../protocol/records/crc32c.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { instanceClusterName, instanceLogDirs } from '../../../config/instance-dirs.ts'
import type { EtcdClient } from '../etcd/client.ts'
import { endOf, Keys } from '../etcd/layout.ts'
import { parseObject } from '../etcd/response.ts'
import { partsOf, SNAPSHOT_PAGE } from '../etcd/store.ts'
import { isMarked } from '../marker.ts'
import { type CopyMark, decodeCopy, encodeCopy, type StoredCopy } from '../metadata-copy.ts'
import { type BrokerState, keyOf, statesIn, statesOfNode } from './sources.ts'

const VERSION = 1
const PAGE_SIZE = 1000

interface Offer {
  readonly version: number
  readonly applied: CopyMark
  /** null if the broker has no copy. */
  readonly partsId: string | null
  readonly instanceIds: readonly string[]
}

/** Every method rejects with EtcdError. */
export class EtcdCopies {
  readonly #client: EtcdClient
  readonly #keys: Keys

  constructor(client: EtcdClient, clusterName: string) {
    this.#client = client
    this.#keys = new Keys(clusterName)
  }

  /** Writes only what etcd lacks, because a node that refuses to start may be restarted every few seconds. */
  async offer({ name, copy, applied }: BrokerState, instanceIds: readonly string[] = []): Promise<void> {
    const offers = await this.#offers()
    const partsId = copy && (await this.#upload(copy, offers))
    const value = JSON.stringify({ version: VERSION, applied, partsId, instanceIds } satisfies Offer)
    if (offers.some((one) => JSON.stringify(one) === value)) return
    await this.#client.txn([], [{ put: this.#keys.copies + name, value }])
  }

  async positions(): Promise<CopyMark[]> {
    return (await this.#offers()).map(({ applied }) => applied)
  }

  async isOffered(brokerId: number): Promise<boolean> {
    return (await this.#client.txn([], [{ get: this.#keys.copies + brokerId }])).found.size > 0
  }

  /** A broker whose copy is incomplete is left out, and so counts as missing. */
  async read(clusterId: string | null): Promise<{ states: BrokerState[]; instanceIds: string[] }> {
    const offers = (await this.#offers()).filter(({ applied }) => clusterId === null || applied.clusterId === clusterId)
    const states: BrokerState[] = []
    for (const [partsId, sharing] of Map.groupBy(offers, (one) => one.partsId)) {
      const copy = partsId === null ? null : await this.#download(partsId)
      if (partsId !== null && copy === null) continue
      states.push(...sharing.map(({ applied }) => ({ name: String(applied.brokerId), copy, applied })))
    }
    return { states, instanceIds: offers.flatMap(({ instanceIds }) => instanceIds) }
  }

  async withdraw(brokerId: number): Promise<void> {
    if (!(await this.isOffered(brokerId))) return
    const { copies, copyParts } = this.#keys
    await this.#client.txn([], [{ deleteFrom: copies + brokerId, to: `${copies}${brokerId}\0` }])
    if ((await this.#offers()).length === 0)
      await this.#client.txn([], [{ deleteFrom: copyParts, to: endOf(copyParts) }])
  }

  async #offers(): Promise<Offer[]> {
    const entries = await this.#client.range(this.#keys.copies, endOf(this.#keys.copies), PAGE_SIZE)
    const texts = entries.map(({ value }) => value.toString())
    return texts.filter((text) => parseObject(text)?.version === VERSION).map((text) => JSON.parse(text))
  }

  /** The id has the file's checksum, because copies of the same metadata differ in their bytes. */
  async #upload(copy: StoredCopy, offers: readonly Offer[]): Promise<string> {
    const position = `${keyOf(copy.mark)}.`
    const sharedId = offers.find(({ partsId }) => partsId?.startsWith(position))?.partsId
    if (sharedId && (await this.#download(sharedId)) !== null) return sharedId
    const bytes = encodeCopy(copy)
    const partsId = position + (crc32c(bytes) >>> 0)
    for (const [part, value] of partsOf(bytes).entries()) {
      await this.#client.txn([], [{ put: this.#keys.copyPart(partsId, part), value }])
    }
    return partsId
  }

  async #download(partsId: string): Promise<StoredCopy | null> {
    const folder = `${this.#keys.copyParts}${partsId}/`
    const parts = await this.#client.range(folder, endOf(folder), SNAPSHOT_PAGE)
    return decodeCopy(Buffer.concat(parts.map(({ value }) => value)))
  }
}

/** The log directory of each dedicated instance on this node whose metadata is in etcd, by the instance's id. */
export function instancesOnEtcd({ disk }: Host, config: BrokerConfig): Map<string, string> {
  return new Map([...instanceLogDirs(disk, config)].filter(([, path]) => isMarked(disk, path, 'etcd')))
}

/**
 * A copy has credentials, so an instance's broker must not leave it under another name than its own. Voters
 * take the copies that a cluster has made under its name in a separate etcd.
 */
export function mayOffer({ applied }: { readonly applied: CopyMark | null }, client: EtcdClient, keys: Keys): boolean {
  const isOfVoters = client.endpoints[0]?.voterId !== undefined
  return applied !== null && (isOfVoters || (applied.etcdPrefix ?? keys.prefix) === keys.prefix)
}

/** Offers the copies of the node's cores and instances too, because those do not start while the node refuses to. */
export async function offerCopies(host: Host, config: BrokerConfig, client: EtcdClient): Promise<void> {
  const clusterName = config.get('milena.cluster.name')
  const instances = instancesOnEtcd(host, config)
  for (const [id, path] of instances) {
    const copies = new EtcdCopies(client, instanceClusterName(clusterName, id))
    for (const state of statesIn(host, [path])) await copies.offer(state)
  }
  // The node's own key comes last, and so shows that all others are there.
  for (const state of statesOfNode(host, config).reverse()) {
    await new EtcdCopies(client, clusterName).offer(state, [...instances.keys()])
  }
}
