// The voters on the page of brokers. This flow starts three of them, of which node 3 is no broker.

import assert from 'node:assert/strict'
import { usePinnedEtcd } from '../../clients/cluster/servers.ts'
import { ADMIN_PASSWORD } from '../../clients/dms/session.ts'
import { Site, sparePort } from '../../clients/voters/site.ts'
import type { Flow } from '../flow.ts'

export const flow: Flow = async ({ visit, step }) => {
  await step('a single node shows no voters', async () => {
    const { page } = await visit('admin', '/brokers')
    await page.getByRole('link', { name: 'Broker 1' }).waitFor()
    assert.equal(await page.getByRole('heading', { name: 'Voters' }).count(), 0)
    await page.close()
  })

  usePinnedEtcd()
  const site = new Site()
  site.brokerIds = [1, 2]
  const service = {
    'milena.service.listeners': `http://127.0.0.1:${sparePort(1)}`,
    'milena.service.admin.password': ADMIN_PASSWORD,
  }
  site.settings = (id) => ({
    'default.replication.factor': '1',
    'offsets.topic.replication.factor': '1',
    'min.insync.replicas': '1',
    ...(id === 1 && service),
  })
  try {
    await site.start(1, 2, 3)
    const admin = await visit('admin', '/brokers', service['milena.service.listeners'])
    const voters = admin.page.getByRole('table', { name: 'Voters' })
    const row = (id: number) => voters.getByRole('row', { name: `Node ${id}` })

    await step('the page shows the leader, and the nodes that are only controllers', async () => {
      await admin.sees('3 up. A change of the metadata needs 2 of 3.')
      assert.equal(await voters.getByText('Leader').count(), 1)
      await row(1).getByText('Broker and controller').waitFor()
      await row(3).getByText('Controller only').waitFor()
      await row(3)
        .getByText(`127.0.0.1:${site.controllerPort(3)}`)
        .waitFor()
    })

    await step('a voter that is killed is shown as down', async () => {
      await site.stop('SIGKILL', 3)
      await row(3).getByText('Down').waitFor()
      await admin.sees('2 up.')
      await admin.inspect('one-down')
    })

    await step('without a majority the page tells the survivor from those that are down', async () => {
      await site.stop('SIGKILL', 2)
      await row(1).getByText('Up, without a leader').waitFor()
      await row(2).getByText('Down').waitFor()
      await admin.page.getByRole('row', { name: 'Broker 2' }).getByText('Down').waitFor()
      await admin.sees('1 of 2')
      await admin.inspect('no-majority')
    })
    await admin.page.close()
  } finally {
    await site.close()
  }
}
