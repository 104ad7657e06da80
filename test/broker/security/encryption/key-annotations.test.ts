// The annotation of a topic's first key, in a cluster that audits.

import t from 'tap'
import { MANAGEMENT_OPERATIONS } from '../../../../broker/api/handlers/auditing/operations.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { BROKER_PRINCIPAL } from '../../../../protocol/acl.ts'
import { ANNOTATE_DATA_KEY } from '../../../../protocol/controller-annotations.ts'

function auditedCount(principal: string, ...names: string[]): number {
  const configs = names.map((name) => ({ name, configOperation: 0, value: '1' }))
  const request = { resources: [{ resourceType: RESOURCE.topic, resourceName: 'events', configs }] }
  return MANAGEMENT_OPERATIONS.IncrementalAlterConfigs!(request, {}, { principal }).length
}

t.test("a broker's annotation waits for no audit record", async (t) => {
  t.equal(auditedCount(BROKER_PRINCIPAL, ANNOTATE_DATA_KEY), 0)
})

t.test("a client's attempt at an annotation is audited, and so is every other change by a broker", async (t) => {
  t.equal(auditedCount('User:alice', ANNOTATE_DATA_KEY), 1)
  t.equal(auditedCount(BROKER_PRINCIPAL, 'retention.ms'), 1)
  t.equal(auditedCount(BROKER_PRINCIPAL, ANNOTATE_DATA_KEY, 'retention.ms'), 2)
})
