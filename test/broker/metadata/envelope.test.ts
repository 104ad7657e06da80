import t from 'tap'
import { updateFeatures } from '../../../broker/api/handlers/cluster/update-features.ts'
import { versionForController } from '../../../broker/metadata/envelope.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'

t.test("a request is forwarded in an older controller's version, unless that would change its meaning", async (t) => {
  const versionOf = (allowReplicationFactorChange: boolean, maxVersion?: number) => {
    const request = { timeoutMs: 1, allowReplicationFactorChange, topics: [] }
    return versionForController(apis.AlterPartitionReassignments, request, 1, maxVersion)
  }
  t.strictSame([versionOf(true, 0), versionOf(false, 0), versionOf(false, 1), versionOf(false)], [0, null, 1, 1])
})

t.test("an older controller's error for one feature reaches a client whose version has no results", async (t) => {
  const error = { errorCode: ErrorCode.INVALID_UPDATE_VERSION, errorMessage: 'too high' }
  const response = { errorCode: ErrorCode.NONE, results: [{ feature: 'metadata.version', ...error }] }
  const services = {
    authorizer: { needsGroups: () => false },
    controller: { send: async () => response },
    metadata: { catchUp: async () => true },
  }
  t.match(await updateFeatures.handle(services, {}, { apiVersion: 2 }), error)
  t.strictSame(await updateFeatures.handle(services, {}, { apiVersion: 1 }), response)
})
