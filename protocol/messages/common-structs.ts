// The structs that several messages have in common. Kafka's definitions repeat them in each message.

import { array, int8, int16, int32, int64, string, uint16, uuid } from '../schema.ts'

/** A leader that a response points the client to (KIP-951). */
export const BrokerEndpoint = {
  nodeId: int32(),
  host: string(),
  port: int32(),
  rack: string({ nullable: true, default: null }),
}

export const LeaderIdAndEpoch = { leaderId: int32({ default: -1 }), leaderEpoch: int32({ default: -1 }) }

export const VoterEndpoint = { nodeId: int32(), host: string(), port: uint16() }

export const VoterListener = { name: string(), host: string(), port: uint16() }

export const RegisteredListener = { name: string(), host: string(), port: uint16(), securityProtocol: int16() }

export const RegisteredFeature = { name: string(), minSupportedVersion: int16(), maxSupportedVersion: int16() }

/** A range of a share partition's records that have the same state. */
export const StateBatch = { firstOffset: int64(), lastOffset: int64(), deliveryState: int8(), deliveryCount: int16() }

export const ShareStateResult = {
  topicId: uuid(),
  partitions: array({
    partition: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
  }),
}

/** The keys of the records of consumer, share and streams groups. */
export const GroupKey = { groupId: string() }

export const MemberKey = { groupId: string(), memberId: string() }

export const TargetEpoch = { assignmentEpoch: int32(), assignmentTimestamp: int64({ tag: 0 }) }
