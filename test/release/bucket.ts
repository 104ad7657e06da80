// A backup and a mirror of the latest release go on during a rolling upgrade. upgrade.ts opens every release's bucket.
//
//   node --conditions=milena-source test/release/bucket.ts

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runAndExit } from '../clients/mirror/case.ts'
import { build, buildRelease, CURRENT } from './builds.ts'
import { checkMixedBackup } from './mixed-backup.ts'
import { checkMixedMirror } from './mixed-mirror.ts'

await runAndExit('released bucket', async ({ root, step }) => {
  const [released] = await Promise.all([buildRelease('latest'), build(CURRENT)])
  writeFileSync(join(root, 'key'), Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
  await step('a backup goes on in a mixed cluster', () => checkMixedBackup(root, released))
  await step('so does a mirror', () => checkMixedMirror(root, released))
})
