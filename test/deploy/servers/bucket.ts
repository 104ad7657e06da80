// The bucket of the deployment guide, in a SeaweedFS that the servers reach on the operator's machine.

import { join } from 'node:path'
import { ROUTER } from '../../clients/cluster/network.ts'
import { stepTitle } from '../../clients/cluster/operator.ts'
import { ADDRESS, KEYS, startSeaweed } from '../../clients/tiering/seaweed.ts'
import type { Site } from './site.ts'

/** Starts the store, and follows the guide's step that names it. The store ends with the test's process. */
export async function nameBucket({ fleet, follow }: Site, adapt = (script: string) => script): Promise<void> {
  const store = await startSeaweed(join(fleet.scratch, 'store'), 'my-bucket', '0.0.0.0')
  process.on('exit', () => store.kill('SIGKILL'))
  await follow('deploy.md', stepTitle(3), (script) =>
    adapt(script)
      .replace('https://s3.example.com', `http://${ADDRESS.replace('127.0.0.1', ROUTER)}`)
      .replace('AKIAEXAMPLE', KEYS['milena.remote.access.key'])
      .replace('bucket-secret', KEYS['milena.remote.secret.key']),
  )
}
