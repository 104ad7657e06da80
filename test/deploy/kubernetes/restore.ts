// Backs the Helm chart's cluster up, loses all its volumes, and restores it. A shared volume stands in for the bucket.
//
//   node --conditions=milena-source test/deploy/kubernetes/restore.ts

import assert from 'node:assert/strict'
import { retried } from '../../harness/until.ts'
import { pathOf } from './control-plane.ts'
import { startScenario } from './scenario.ts'

const { release, step, finish } = await startScenario('restore')
const { plane, nodes } = release

await step('the chart installs with backups, and a point is taken', async () => {
  await plane.call('POST', pathOf('default', 'persistentvolumeclaims'), {
    metadata: { name: 'bucket' },
    spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } },
  })
  release.set('extraVolumes[0].name=store,extraVolumes[0].persistentVolumeClaim.claimName=bucket')
  release.set('extraVolumeMounts[0].name=store,extraVolumeMounts[0].mountPath=/etc/milena/store')
  release.set('backup.enabled=true,bucket.url=file:///etc/milena/store,stopWaitSeconds=1')
  await release.helm('install')
  await release.writeSample()
  const { id } = JSON.parse(await release.milena(['backups', 'take', '--json']))
  release.set(`restore.enabled=true,restore.point=${id},credentials.existingSecret=milena-credentials`)
  await release.milena(['topics', 'delete', 'sample'])
  await retried(() => release.milena(['backups', 'take']))
})

await step('one installation on empty volumes restores that point, and the other pods join', async () => {
  await release.uninstall()
  await plane.kubectl('default', ['delete', 'pvc', '--selector=app.kubernetes.io/instance=milena'])
  // Voters start together, so only a fourth pod has to wait.
  const ids = [0, 1, 2, 3]
  release.set(`replicas=${ids.length}`)
  await release.helm('install')
  assert.match(nodes.pod(`milena-${ids.at(-1)}`).log, /waiting for pod 0/)
  await retried(() => release.milena(['backups', 'progress', '--wait']))
  await release.untilHealthy(ids)
  await release.assertSample()
  await release.logIn()
  assert.match(await release.milena(['backups', 'confirm']), /Confirmed the restore/)
})
await finish()
