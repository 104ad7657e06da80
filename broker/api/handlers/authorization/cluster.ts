// Guards of the APIs that need one operation on the cluster, and that a broker serves by itself.

import type { Guard } from './guard.ts'
import { CLUSTER_DENIED, onCluster } from './guard.ts'

const { errorCode } = CLUSTER_DENIED
const WITHOUT_MESSAGE = { errorCode, errorMessage: null }

/** Kafka requires Alter. ClusterAction suffices too, because a starting broker asks for the cluster id. */
export const describeControllers: Guard<'DescribeCluster'> = (access, request, next) =>
  access.allowsCluster('clusterAction') || access.checkCluster('alter')
    ? next(request)
    : { ...CLUSTER_DENIED, clusterId: '', brokers: [] }

export const listConfigResources = onCluster<'ListConfigResources'>('describeConfigs', () => ({
  errorCode,
  configResources: [],
}))

export const describeLogDirs = onCluster<'DescribeLogDirs'>('describe', () => ({ errorCode, results: [] }))

export const alterReplicaLogDirs = onCluster<'AlterReplicaLogDirs'>('alter', ({ dirs }) => ({
  results: dirs
    .flatMap(({ topics }) => topics)
    .map(({ name, partitions }) => ({
      topicName: name,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode })),
    })),
}))

export const describeClientQuotas = onCluster<'DescribeClientQuotas'>('describeConfigs', () => ({
  ...WITHOUT_MESSAGE,
  entries: null,
}))

export const describeAcls = onCluster<'DescribeAcls'>('describe', () => ({ ...CLUSTER_DENIED, resources: [] }))

export const describeUserScramCredentials = onCluster<'DescribeUserScramCredentials'>('describe', ({ users }) => ({
  ...WITHOUT_MESSAGE,
  results: (users ?? []).map(() => ({ user: '', ...WITHOUT_MESSAGE, credentialInfos: [] })),
}))
