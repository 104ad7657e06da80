// conda-forge's SeaweedFS as a real S3 server, with dummy keys. Its callers run in a network namespace that has no
// way out, so its ports are fixed.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { authorizationOf, formatTime, sha256Hex } from '../../../client/aws/signature-v4.ts'
import { Child } from '../../harness/child.ts'
import { cacheDir } from '../cache.ts'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from '../cluster/network.ts'
import { run, sleep } from '../harness.ts'
import { forgetAwsSettings } from '../sqs/environment.ts'

const INSTALL_LIMIT_MS = 600_000
const START_LIMIT_MS = 180_000
/**
 * The parts of SeaweedFS reach each other through sockets with fixed names in /tmp, where those of another test's
 * server would replace them. So it gets a /tmp of its own, and finds its directory at /mnt.
 */
const WITH_OWN_TMP = 'mount --bind . /mnt; mount -t tmpfs tmpfs /tmp; cd /mnt; exec "$0" "$@"'
const prefix = join(cacheDir(), 'seaweedfs')
const program = join(prefix, 'bin', 'weed')

export const ADDRESS = '127.0.0.1:8333'
export const KEYS = { 'milena.remote.access.key': 'dummy', 'milena.remote.secret.key': 'dummy-secret' }

export async function installSeaweed(): Promise<void> {
  const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', 'seaweedfs']
  if (!existsSync(program)) await run('micromamba', install, { timeoutMs: INSTALL_LIMIT_MS })
}

/** Installs the server, and starts this script again in a namespace. Returns only there. */
export async function enterNamespace(): Promise<void> {
  if (!isInsidePrivateNetwork()) {
    await installSeaweed()
    process.exit(await rerunInPrivateNetwork())
  }
  await run('ip', ['link', 'set', 'lo', 'up'])
  forgetAwsSettings()
}

/** Resolves when the bucket takes objects. */
export async function startSeaweed(directory: string, bucket: string, boundHost = '127.0.0.1'): Promise<Child> {
  mkdirSync(directory, { recursive: true })
  const [accessKey, secretKey] = Object.values(KEYS)
  const identities = [
    { name: 'test', credentials: [{ accessKey, secretKey }], actions: ['Admin', 'Read', 'Write', 'List'] },
  ]
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities }))
  const volumes = ['-master.volumeSizeLimitMB=512', '-volume.max=50', '-volume.minFreeSpace=0']
  const addresses = ['-ip=127.0.0.1', `-ip.bind=${boundHost}`]
  const args = ['server', ...addresses, '-dir=/mnt', '-s3', '-s3.config=s3.json', ...volumes]
  const server = new Child('unshare', ['--mount', 'sh', '-ec', WITH_OWN_TMP, program, ...args], { cwd: directory })
  for (const end = performance.now() + START_LIMIT_MS; server.running && performance.now() < end; await sleep(250)) {
    await put(`/${bucket}`, '')
    // After its first object, a new server takes no other for some seconds.
    if ((await put(`/${bucket}/ready`, 'x')) && (await put(`/${bucket}/ready`, 'x'))) return server
  }
  throw new Error(`SeaweedFS has not started:\n${server.lines.slice(-20).join('\n')}`)
}

async function put(path: string, body: string): Promise<boolean> {
  const scope = { time: formatTime(Date.now()), region: 'us-east-1', service: 's3' }
  const own = { 'x-amz-date': scope.time, 'x-amz-content-sha256': sha256Hex(body) }
  const headers = Object.entries({ ...own, host: ADDRESS })
  const [accessKey, secretKey] = Object.values(KEYS)
  const parts = { method: 'PUT', path, query: [], headers, bodyHash: sha256Hex(body) }
  const authorization = authorizationOf(accessKey!, secretKey!, scope, parts)
  const request = { method: 'PUT', headers: { ...own, authorization }, body, signal: AbortSignal.timeout(20_000) }
  // The server refuses connections until it has started.
  return await fetch(`http://${ADDRESS}${path}`, request).then(
    ({ ok }) => ok,
    () => false,
  )
}
