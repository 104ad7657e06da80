// The least version in which a request keeps its meaning, and the release of Kafka that introduced it. An encoder
// leaves out the fields that a version lacks, which would turn an unclean election into a preferred one.

import { type ApiName, apis } from '../../protocol/apis.ts'
import type { Field, Fields } from '../../protocol/field.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'

/** The fields that may be left out: they are hints, or the request says the same in a field of the older versions. */
const IGNORABLE: Partial<Record<ApiName, readonly string[]>> = {
  ApiVersions: ['clientSoftwareName', 'clientSoftwareVersion'],
  DescribeCluster: ['includeFencedBrokers'],
  DescribeConfigs: ['includeDocumentation'],
  Fetch: ['topicId', 'rackId'],
  FindCoordinator: ['coordinatorKeys'],
  ListOffsets: ['timeoutMs'],
  OffsetCommit: ['topicId'],
  OffsetFetch: ['groups'],
  Produce: ['topicId'],
}

/** By API and version, for what the commands send and Kafka 2.3 lacks. */
const RELEASES: Partial<Record<ApiName, Readonly<Record<number, string>>>> = {
  AlterClientQuotas: { 0: '2.6' },
  AlterPartitionReassignments: { 0: '2.4' },
  AlterShareGroupOffsets: { 0: '4.1' },
  AlterUserScramCredentials: { 0: '2.7' },
  CreateAcls: { 3: '3.3' },
  CreateTopics: { 4: '2.4' },
  DeleteAcls: { 3: '3.3' },
  DeleteShareGroupOffsets: { 0: '4.1' },
  DescribeAcls: { 3: '3.3' },
  DescribeClientQuotas: { 0: '2.6' },
  // Kafka 2.8 has this, but not ListTransactions, which the same command needs.
  DescribeProducers: { 0: '3.0' },
  DescribeShareGroupOffsets: { 0: '4.1' },
  DescribeUserScramCredentials: { 0: '2.7' },
  ElectLeaders: { 1: '2.4' },
  ListOffsets: { 7: '3.0' },
  ListPartitionReassignments: { 0: '2.4' },
  ListTransactions: { 0: '3.0' },
  OffsetDelete: { 0: '2.4' },
}
const KRAFT_ONLY: readonly ApiName[] = ['DescribeQuorum', 'UnregisterBroker']

export const neededVersion = (name: ApiName, request: object): number =>
  neededBy(apis[name].request.fields, request, IGNORABLE[name] ?? [])

/** Such as `Kafka 2.7 or later`; null if it is not known. */
export function neededKafka(name: ApiName, version: number): string | null {
  if (KRAFT_ONLY.includes(name)) return 'Kafka in KRaft mode'
  const release = RELEASES[name]?.[version]
  return release === undefined ? null : `Kafka ${release} or later`
}

function neededBy(fields: Fields, struct: object, ignorable: readonly string[]): number {
  let version = 0
  for (const [name, value] of Object.entries(struct)) {
    const field = fields[name]
    if (field === undefined || ignorable.includes(name) || isDefault(field, value)) continue
    version = Math.max(version, field.since)
    const inner = field.fields ?? field.element?.fields
    if (inner === undefined || value === null) continue
    for (const member of [value].flat()) version = Math.max(version, neededBy(inner, member, ignorable))
  }
  return version
}

function isDefault(field: Field, value: unknown): boolean {
  if (value === undefined) return true
  // A 64-bit field may be given as a number.
  if (typeof value === 'number') return value === Number(field.default ?? 0)
  if (field.default !== undefined) return value === field.default
  return Array.isArray(value) ? value.length === 0 : !value || (field.type === 'uuid' && value === ZERO_UUID)
}
