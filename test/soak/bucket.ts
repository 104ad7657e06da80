// Measures the bucket without the records of some topics, which have objects of their own and pieces in shared packs.

import { BrokerConfig } from '../../broker/config/broker-config.ts'
import { MasterKey } from '../../broker/security/encryption/master-key.ts'
import { openStore } from '../../broker/tiering/open-store.ts'
import { SnapshotStore } from '../../broker/tiering/points/snapshot-store.ts'
import { listAll } from '../../host/object-store.ts'
import { packKey } from '../../storage/remote/packs.ts'
import { BUCKET, host } from './cluster.ts'

const store = openStore(host, new BrokerConfig(BUCKET))
const readPoints = new Set<string>()
/** For the key of each pack, the sizes of its pieces that are left out, by their positions. */
const leftOutPieces = new Map<string, Map<number, number>>()

export async function objectSizes(keyFile: string, leftOutTopicIds: readonly string[]): Promise<number[]> {
  const isLeftOut = (key: string) => leftOutTopicIds.some((id) => key.includes(`${id}/`))
  const objects = await Array.fromAsync(listAll(store, ''))
  const masterKey = new MasterKey(host, new BrokerConfig({ 'milena.encryption.key.file': keyFile }))
  const snapshots = new SnapshotStore(host, store, masterKey)
  for (const point of await snapshots.points()) {
    if (readPoints.has(point.key)) continue
    readPoints.add(point.key)
    for (const [key, { tail }] of Object.entries((await snapshots.read(point)).partitions)) {
      if (!isLeftOut(key)) continue
      for (const { pack, position, size } of tail?.pieces ?? []) {
        leftOutPieces.getOrInsertComputed(packKey(pack), () => new Map()).set(position, size)
      }
    }
  }
  return objects
    .filter(({ key }) => !isLeftOut(key))
    .map(({ key, size }) => [...(leftOutPieces.get(key)?.values() ?? [])].reduce((rest, piece) => rest - piece, size))
}
