// The partitions of each topic as a Metadata response carries them. They are encoded once for each listener and
// version, and kept until the topic or a broker changes. They do not depend on the caller's rights.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { EncodedArray } from '../../../../protocol/field.ts'
import { MetadataResponse, MetadataResponsePartition } from '../../../../protocol/messages/topics/metadata.ts'
import { arrayEncoder } from '../../../../protocol/schema.ts'
import type { BrokersImage, MetadataImage, TopicImage } from '../../../metadata/image.ts'
import { type PartitionView, partitionView } from './describe-topic.ts'

const LISTENER_ERROR_SINCE = 6
/** Pairs of a listener and a version. Each takes about 40 bytes per partition. The least recently used goes. */
const MAX_FORMS = 16

const encodeRows = arrayEncoder(MetadataResponse, MetadataResponsePartition)
const known = new WeakMap<BrokersImage, Map<string, WeakMap<TopicImage, EncodedArray>>>()

function cacheOf(brokers: BrokersImage, form: string): WeakMap<TopicImage, EncodedArray> {
  const forms = known.get(brokers) ?? new Map<string, WeakMap<TopicImage, EncodedArray>>()
  const cache = forms.get(form) ?? new WeakMap()
  forms.delete(form)
  if (forms.size === MAX_FORMS) forms.delete(forms.keys().next().value!)
  known.set(brokers, forms.set(form, cache))
  return cache
}

export function partitionEncoder(image: MetadataImage, listener: string, version: number) {
  const cache = cacheOf(image.brokers, `${version} ${listener}`)
  return (topic: TopicImage): EncodedArray => {
    const cached = cache.get(topic)
    if (cached !== undefined) return cached
    const rows = topic.partitions.map((partition, index) => {
      const row = partitionView(image, partition, index, listener, version >= LISTENER_ERROR_SINCE)
      return version > 0 || row.errorCode !== ErrorCode.NONE ? row : withoutUnreachable(image, row, listener)
    })
    const errorCodes = rows.filter(({ errorCode }) => errorCode !== ErrorCode.NONE).map(({ errorCode }) => errorCode)
    const encoded = { bytes: encodeRows(rows, version), length: rows.length, errorCodes }
    cache.set(topic, encoded)
    return encoded
  }
}

/** Clients of v0 fail on replicas that the list of brokers does not have. */
function withoutUnreachable({ brokers }: MetadataImage, row: PartitionView, listener: string): PartitionView {
  const reachable = (id: number) => brokers.endpoint(id, listener) !== undefined
  const replicaNodes = row.replicaNodes.filter(reachable)
  const isrNodes = row.isrNodes.filter(reachable)
  const isWhole = replicaNodes.length === row.replicaNodes.length && isrNodes.length === row.isrNodes.length
  return { ...row, replicaNodes, isrNodes, errorCode: isWhole ? ErrorCode.NONE : ErrorCode.REPLICA_NOT_AVAILABLE }
}
