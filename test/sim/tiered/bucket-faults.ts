// Faults of the object store. None of them loses or damages an object.

import type { StoreFaults } from '../../../host/simulated/object-store.ts'
import type { Fault, Target } from '../cluster/faults.ts'

type Setting = Pick<Target, 'cluster' | 'random'>

const HEALTHY: StoreFaults = { latencyMs: [1, 10], refused: 0, unanswered: 0, late: 0, repeated: 0 }

/** The clients work for long enough for a node to be fenced, and for records to leave the disks. */
export async function work({ cluster, pace }: Target): Promise<void> {
  for (let left = 3; left > 0; left--) {
    await pace.burst(100)
    await cluster.simulation.run(800)
  }
}

function impair({ cluster }: Setting, faults: Partial<StoreFaults>): () => void {
  const { bucket } = cluster.simulation
  cluster.note(`the bucket has the faults ${JSON.stringify(faults)}`)
  Object.assign(bucket.faults, faults)
  return () => {
    cluster.note('the bucket is healthy')
    Object.assign(bucket.faults, HEALTHY)
  }
}

/** A request without a response holds its sender up for ten seconds, so few of them leave time for other work. */
export function flakyBucket(setting: Setting): () => void {
  const { random } = setting
  const [unanswered, late] = [random.pick([0, 0.02, 0.1]), random.pick([0, 0.02, 0.1])]
  return impair(setting, { refused: random.pick([0, 0.1, 0.3]), repeated: random.pick([0, 0.3]), unanswered, late })
}

export const slowBucket: Fault = (target) => impair(target, { latencyMs: [1, target.random.pick([100, 600])] })

/** No request succeeds, for longer than the local retention, and in some runs for longer than the total one. */
export const bucketOutage: Fault = async (target) => {
  const { random } = target
  const end = impair(target, { [random.pick(['refused', 'refused', 'unanswered', 'late'])]: 1 })
  for (let left = random.between(1, 4); left > 0; left--) await work(target)
  return end
}

/** Some topics, or a broker's packs, cannot be uploaded while all clients work on, which makes the points partial. */
export const refusedTopics: Fault = async (target) => {
  const { cluster, random } = target
  const { bucket } = cluster.simulation
  const ids = new Set([...bucket.objects.keys()].flatMap((key) => /^v1\/\w+\/([^/]+)\//.exec(key)?.[1] ?? []))
  const refused = ids.size === 0 ? [] : [random.pick([...ids]), random.pick([...ids])]
  const packs = new RegExp(`^v1/packs/\\d+-${random.pick(cluster.nodeIds)}-`)
  cluster.note(`the bucket refuses the uploads of the topics ${refused}, and ${packs}`)
  bucket.refusesPut = (key) => packs.test(key) || refused.some((id) => key.includes(id))
  await work(target)
  return () => {
    bucket.refusesPut = () => false
  }
}
