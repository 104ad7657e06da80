// The frame of a test that runs the Helm chart's pods. Helm, the API server, the scheduler and the controllers are
// real; nodes.ts runs the pods in namespaces. Linux only, as root. A failed run keeps its folder, with the pods' logs.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { useRelease } from '../../broker/controller/backends/etcd/releases.ts'
import { isInsidePrivateNetwork, PrivateNetwork, rerunInPrivateNetwork } from '../../clients/cluster/network.ts'
import { Report } from '../../clients/harness.ts'
import { buildRelease } from '../../release/builds.ts'
import { assembleImage, programImage } from '../image.ts'
import { installTools } from './control-plane.ts'
import { Release } from './release.ts'

interface Options {
  /** The image with the tag `earlier` is the latest release's, whose chart may also run etcd's. */
  readonly hasEarlierImage?: boolean
  /** Runs first, with the registries. */
  readonly install?: () => Promise<void>
}

/** Runs the script again in a private network, and resolves only there. */
export async function startScenario(name: string, { hasEarlierImage, install }: Options = {}) {
  // The run inside the private network inherits the folder, with the images in it.
  process.env['MILENA_TEST_ROOT'] ??= mkdtempSync(join(tmpdir(), 'milena-kubernetes-'))
  const root = process.env['MILENA_TEST_ROOT']
  if (!isInsidePrivateNetwork()) await Promise.all([installTools(), useRelease('upstream'), install?.()])
  const milena = await assembleImage(join(root, 'milena-image'))
  const images = {
    milena,
    earlier: hasEarlierImage ? await assembleImage(join(root, 'earlier-image'), await buildRelease('latest')) : milena,
    etcd: await programImage(join(root, 'etcd-image'), ['etcd']),
  }
  if (!isInsidePrivateNetwork()) {
    const code = await rerunInPrivateNetwork()
    if (code === 0) rmSync(root, { recursive: true })
    else process.stdout.write(`The logs are in ${root}.\n`)
    process.exit(code)
  }

  const report = new Report(`kubernetes ${name}`)
  mkdirSync(join(root, 'control-plane'))
  const release = await Release.prepare(await PrivateNetwork.create(), root, images)

  async function finish(): Promise<never> {
    await report.check('no container has failed unexpectedly', () => release.assertNoFailures())
    for (const pod of release.nodes.pods.filter(({ container }) => container?.isRunning)) {
      writeFileSync(join(root, `${pod.name}.running.log`), pod.log)
    }
    process.stdout.write(`kubernetes-${name}: ${report.passed} passed, ${report.failed} failed\n`)
    process.exit(report.failed === 0 ? 0 : 1)
  }

  /** A failure ends the run, because each step needs the state that the one before has left. */
  async function step(title: string, body: () => Promise<void>): Promise<void> {
    if (!(await report.check(title, body))) await finish()
  }

  return { root, report, release, step, finish }
}
