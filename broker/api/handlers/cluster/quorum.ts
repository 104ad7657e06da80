// DescribeQuorum (55), v0–2; AddRaftVoter (80), v0–1; RemoveRaftVoter (81), v0; UnregisterController (94), v0. KIP-595,
// KIP-836 (timestamps), KIP-853 (voters), KIP-1312. Served by the controller (controller/log/quorum-requests.ts). All
// four concern the same quorum, hence one file.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { forwarded } from '../topics/controller-request.ts'

const onNoResponse = (_request: object, fault: ApiError) => ({ throttleTimeMs: 0, ...fault })

export const describeQuorum = forwarded('DescribeQuorum', (_request, fault) => ({ ...fault, topics: [], nodes: [] }))
export const addRaftVoter = forwarded('AddRaftVoter', onNoResponse)
export const removeRaftVoter = forwarded('RemoveRaftVoter', onNoResponse)
export const unregisterController = forwarded('UnregisterController', onNoResponse)
