// AlterReplicaLogDirs (34): moves replicas between the log directories of a broker.

import { array, int16, int32, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 2, { flexible: 2, oldest: 0 })

export const AlterReplicaLogDir = {
  path: string(),
  topics: array({ name: string(), partitions: array(int32()) }),
}

export const AlterReplicaLogDirsRequest = request('AlterReplicaLogDirs', 34, VERSIONS, {
  dirs: array(AlterReplicaLogDir),
})

export const AlterReplicaLogDirTopicResult = {
  topicName: string(),
  partitions: array({ partitionIndex: int32(), errorCode: int16() }),
}

export const AlterReplicaLogDirsResponse = response('AlterReplicaLogDirs', 34, VERSIONS, {
  throttleTimeMs: int32(),
  results: array(AlterReplicaLogDirTopicResult),
})
