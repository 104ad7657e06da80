// Brokers and reassignments. Replicas can move only in a cluster, so this flow starts one in its own process.

import assert from 'node:assert/strict'
import { Cluster } from 'milena'
import { startReassignments } from '../../../client/admin/reassignments.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { realHost } from '../../../host/real/host.ts'
import { ADMIN_PASSWORD } from '../../clients/dms/session.ts'
import type { Flow } from '../flow.ts'

/** More than the slowest throttle lets through while the flow runs. */
const RECORD_COUNT = 10
const RECORD_SIZE = 900_000

export const flow: Flow = async ({ broker, visit, step }) => {
  await step('a read-only user sees brokers and configs, but no secret and no control', async () => {
    await broker.createUser('cluster-reader', 'read-only', 'domain')
    const reader = await visit('cluster-reader', '/brokers')
    const { page } = reader
    await page.getByRole('link', { name: 'Broker 1' }).click()
    await page.getByRole('row', { name: 'milena.service.admin.password' }).getByText('Hidden').waitFor()
    await reader.inspect('broker')
    assert.ok(!(await page.content()).includes(ADMIN_PASSWORD))
    assert.equal(await page.getByRole('link', { name: /^(Drain|Reassignments|Users|ACLs|Audit trail)$/ }).count(), 0)
    await page.close()
  })

  await using cluster = await Cluster.start({
    nodes: 2,
    properties: {
      'milena.service.listeners': 'http://127.0.0.1:0',
      'milena.service.admin.password': ADMIN_PASSWORD,
      'offsets.topic.replication.factor': 1,
      'min.insync.replicas': 1,
      // A throttle lets one batch through in each window, however low its rate is.
      'replication.quota.window.num': 300,
      'auto.leader.rebalance.enable': false,
    },
  })
  const bootstrap = [{ host: '127.0.0.1', port: Number(cluster.addresses[0]!.split(':')[1]) }]
  const kafka = new WireClient(realHost(), { bootstrap })
  try {
    await createTopic(kafka, { name: 'big', assignments: [[2], [2]] })
    await createTopic(kafka, { name: 'misled', assignments: [[1, 2]] })
    await startReassignments(kafka, [{ topic: 'misled', partition: 0, from: [1, 2], to: [2, 1] }])
    for (let count = 0; count < RECORD_COUNT; count++) {
      await produceRecords(kafka, 'big', [{ partition: count % 2, value: new Uint8Array(RECORD_SIZE) }])
    }
  } finally {
    kafka.close()
  }
  const admin = await visit('admin', '/brokers', cluster.serviceUrls[0])
  const { page } = admin
  const confirm = async (name: string, button: string) => {
    await page.getByLabel(`Type ${name} to confirm`).fill(name)
    await page.getByRole('button', { name: button }).click()
  }

  await step('preferred leaders are elected, and a drain that is impossible says why', async () => {
    await admin.sees('2 of 2')
    await admin.inspect('brokers')
    await page.getByRole('button', { name: 'Elect preferred leaders' }).click()
    await admin.sees(/Changed the leader of [1-9]/)
    admin.expectStatus(400)
    await page.getByRole('link', { name: 'Broker 2' }).click()
    await page.getByRole('link', { name: 'Drain' }).click()
    await admin.sees('no broker can replace 2')
  })

  await step('a rebalance shows its plan, runs with a throttle, and can be cancelled', async () => {
    await admin.open('/reassignments/rebalance')
    await page.getByRole('row', { name: 'big' }).getByText('Moves from 2 to 1').waitFor()
    await admin.inspect('plan')
    await page.getByRole('button', { name: 'Start' }).click()
    await page.getByLabel('Throttle').fill('0.001')
    await admin.inspect('start')
    await confirm('rebalance', 'Start moving')
    await page.getByLabel('Progress of big-').waitFor()
    await admin.sees('Removed when the last move ends')
    await admin.inspect('progress')
    await page.getByRole('button', { name: 'Cancel all' }).click()
    await confirm('all', 'Stop moving')
    await admin.sees('No replica is moving')
    await admin.inspect('idle')
  })

  await step('the next rebalance does not inherit that throttle, and leaves nothing to move', async () => {
    await page.getByRole('link', { name: 'Plan a rebalance' }).click()
    await page.getByRole('button', { name: 'Start' }).click()
    await page.getByLabel('Throttle').fill('')
    await confirm('rebalance', 'Start moving')
    await page.getByRole('link', { name: 'Plan a rebalance' }).click()
    await admin.sees('Nothing has to move')
  })

  await step('without an authorizer, the page of ACLs says how to set one up', async () => {
    await admin.open('/acls')
    await admin.sees('No authorizer is configured')
    await admin.inspect('no-authorizer')
  })
  await page.close()
}
