// Kafka and Milena side by side on the same volumes. Node N of each shares a volume with node N of the other.

import { rmSync } from 'node:fs'
import { type Deployment, deploy, PROMPT_DELETION } from '../compare/deployment.ts'
import { type Kind, kinds } from '../load/broker.ts'
import type { NodeCount } from './figures.ts'
import { Volume } from './volume.ts'

export async function withVolumes(count: number, work: (volumes: readonly Volume[]) => Promise<void>): Promise<void> {
  const volumes: Volume[] = []
  try {
    while (volumes.length < count) volumes.push(new Volume())
    await work(volumes)
  } finally {
    for (const volume of volumes) volume.remove()
  }
}

/** Both brokers stay up, so `work` must give only one of them a load at a time. */
export function withLayout(
  nodes: NodeCount,
  work: (deployments: ReadonlyMap<Kind, Deployment>, volumes: readonly Volume[]) => Promise<void>,
): Promise<void> {
  return withVolumes(nodes, async (volumes) => {
    const options = { settings: PROMPT_DELETION, volumes: volumes.map(({ directory }) => directory) }
    const deployments = new Map<Kind, Deployment>()
    try {
      for (const kind of kinds) {
        const deployment = await deploy(kind, nodes, options)
        deployments.set(kind, deployment)
        // An interrupted run must not leave the nodes' configuration and output behind.
        process.once('exit', () => rmSync(deployment.root, { recursive: true, force: true, maxRetries: 3 }))
      }
      await work(deployments, volumes)
    } finally {
      for (const deployment of deployments.values()) await deployment.dispose()
    }
  })
}
