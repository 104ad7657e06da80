// DescribeCluster (60): cluster id, controller and brokers, or controllers.

import { array, bool, int8, int16, int32, request, response, string, versions } from '../../schema.ts'

export const DescribeClusterRequest = request('DescribeCluster', 60, versions(0, 2, { flexible: 0 }), {
  includeClusterAuthorizedOperations: bool(),
  endpointType: int8({ since: 1, default: 1 }),
  includeFencedBrokers: bool({ since: 2 }),
})

export const DescribeClusterResponse = response('DescribeCluster', 60, versions(0, 2, { flexible: 0 }), {
  throttleTimeMs: int32(),
  errorCode: int16(),
  errorMessage: string({ nullable: true, default: null }),
  endpointType: int8({ since: 1, default: 1 }),
  clusterId: string(),
  controllerId: int32({ default: -1 }),
  brokers: array({
    brokerId: int32(),
    host: string(),
    port: int32(),
    rack: string({ nullable: true, default: null }),
    isFenced: bool({ since: 2 }),
  }),
  clusterAuthorizedOperations: int32({ default: -2147483648 }),
})
