// Builds the image with buildah, and runs it: alone, from the Compose files, with the settings of Kafka's images, and
// as Testcontainers does. Also checks the systemd unit. Linux only, as root, with buildah, what ../podman.ts needs,
// iproute2, kcat, etcd, systemd, Java, Maven and micromamba.
//
//   node --conditions=milena-source test/deploy/image/run.ts [--assemble] [SUITE…]
//
// --assemble puts the same files together without the Dockerfile's first stages, which saves a minute. Without names,
// all suites run except those of clusters.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { isInsidePrivateNetwork, PrivateNetwork, rerunInPrivateNetwork } from '../../clients/cluster/network.ts'
import { Report } from '../../clients/harness.ts'
import { jars } from '../../clients/java/kafka.ts'
import { buildRelease } from '../../release/builds.ts'
import { IMAGES, installCompose, Project } from '../compose.ts'
import { assembleImage, buildImage, programImage, storeImage } from '../image.ts'
import { startPodman } from '../podman.ts'
import { alone, hostNetwork } from './alone.ts'
import { cluster, earlierVolumes, single } from './compose-files.ts'
import { dynamicQuorums, kafkaClusters } from './kafka-clusters.ts'
import { kafkaImages } from './kafka-images.ts'
import { kafkaTopics } from './kafka-topics.ts'
import { launchers } from './launchers.ts'
import type { Context } from './suite.ts'
import { systemd } from './systemd.ts'

const CLUSTERS = { cluster, earlierVolumes, kafkaClusters, dynamicQuorums }
const SUITES: Record<string, (context: Context) => Promise<void>> = {
  alone,
  hostNetwork,
  single,
  kafkaImages,
  kafkaTopics,
  launchers,
  systemd,
  ...CLUSTERS,
}
const DIRECTORY = 'MILENA_TEST_IMAGE_DIRECTORY'

const { values, positionals } = parseArgs({ options: { assemble: { type: 'boolean' } }, allowPositionals: true })
const names = positionals.length > 0 ? positionals : Object.keys(SUITES).filter((name) => !(name in CLUSTERS))
const unknown = names.find((name) => !Object.hasOwn(SUITES, name))
if (unknown !== undefined) throw new Error(`there is no suite ${unknown}; there are ${Object.keys(SUITES).join(', ')}`)

const isInside = isInsidePrivateNetwork()
const directory = isInside ? process.env[DIRECTORY]! : mkdtempSync(join(tmpdir(), 'milena-image-'))
if (!isInside) process.on('exit', () => rmSync(directory, { recursive: true, force: true }))
const storage = join(directory, 'milena')
const [image] = await Promise.all([
  (values.assemble ? assembleImage : buildImage)(storage),
  installCompose(),
  names.includes('kafkaTopics') && jars('tools'),
])
if (!isInside) {
  if (values.assemble) await storeImage(storage, IMAGES.milena, image)
  if (names.includes('earlierVolumes')) {
    const earlier = await assembleImage(join(directory, 'earlier'), await buildRelease('latest'))
    await storeImage(storage, IMAGES.earlier, earlier)
    await storeImage(storage, IMAGES.etcd, await programImage(join(directory, 'etcd'), ['etcd', 'etcdctl']))
  }
  process.env[DIRECTORY] = directory
  process.exit(await rerunInPrivateNetwork({ endsDaemons: true }))
}

const report = new Report('image')
const network = await PrivateNetwork.create()
const podman = await startPodman(storage)
for (const name of names) {
  const projects: Project[] = []
  const createProject: Context['createProject'] = async (options) => {
    projects.push(await Project.create(podman, directory, options))
    return projects.at(-1)!
  }
  await SUITES[name]!({ report, image, directory, network, createProject })
  for (const project of projects) await project.down()
}
process.stdout.write(`image: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
