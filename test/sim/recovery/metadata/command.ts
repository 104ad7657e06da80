// The operator who runs `milena metadata recover`, and does what its refusals say.

import { strict as assert } from 'node:assert'
import { basename } from 'node:path/posix'
import { ConfigError } from '../../../../broker/assembly/options.ts'
import {
  type RecoveryOptions,
  type RecoveryReport,
  recoverMetadata,
} from '../../../../broker/assembly/recover-metadata.ts'
import { StoppedDisk } from '../../stopped-disk.ts'
import type { DiskHook } from '../audited-cluster.ts'
import { halt } from '../copy-faults.ts'
import { COPY_PATH, type Incident, POSITION_PATH } from './losses.ts'
import { FIRST_DISK, type Run, stop, tryStart } from './run.ts'
import { storedCopies } from './stamps.ts'

const MAX_ATTEMPTS = 12
const INTERRUPTED = 'interrupted'

/**
 * All nodes are down, before and after. With `interruptions`, the command is also repeated after its success. Resolves
 * to the last plan that the command has shown.
 */
export async function useCommand(run: Run, { unawareIds, absentId }: Incident, interruptions: number) {
  const { cluster, random } = run
  let plan: RecoveryReport | undefined
  const review = async (reports: readonly RecoveryReport[]) => {
    cluster.note(`the command plans ${JSON.stringify(reports)}`)
    plan = reports[0]
  }
  const isOnEtcd = cluster.etcd !== null
  const awareIds = cluster.nodeIds.filter((id) => !unawareIds.has(id) && id !== absentId)
  if (isOnEtcd && random.chance(0.5)) {
    await tryStart(run, awareIds, 3000)
    await stop(run, awareIds)
  }
  let id = isOnEtcd ? random.pick(awareIds) : 1
  let options: RecoveryOptions = isOnEtcd ? {} : { copyPaths: fetchCopies(run, absentId) }
  const visitedIds = new Set([absentId])
  for (let attempts = 0, left = interruptions; ; attempts++) {
    const refusal = await runOn(run, id, { ...options, review }, left > 0)
    assert.ok(attempts < MAX_ATTEMPTS, `the command keeps refusing: ${refusal}`)
    if (refusal === null || refusal === INTERRUPTED) {
      if (left-- === 0) return plan
      continue
    }
    const valuesOf = (option: string) =>
      Array.from(refusal.matchAll(RegExp(`--${option} (\\S+)`, 'g')), (one) => one[1]!)
    const [replacedClusterId] = valuesOf('replace')
    const missingIds = valuesOf('without').map(Number)
    if (replacedClusterId !== undefined) options = { ...options, replacedClusterId }
    else if (missingIds.length > 0) {
      visitedIds.add(id)
      const nextId = missingIds.find((one) => isOnEtcd && !visitedIds.has(one) && hasFile(run, one, POSITION_PATH))
      if (nextId === undefined) options = { ...options, withoutIds: missingIds }
      id = nextId ?? id
    } else options = { ...options, from: newestOf(run, valuesOf('from'), refusal) }
  }
}

const hasFile = ({ cluster }: Run, id: number, path: string): boolean => cluster.node(id).restart().disk.exists(path)

/** Puts each broker's files into a folder on the controller's machine. A broker's position may be ahead of its copy. */
function fetchCopies(run: Run, absentId: number | undefined): string[] {
  const { cluster } = run
  return cluster.replaceableNodeIds.flatMap((id) => {
    const paths = [COPY_PATH, POSITION_PATH].filter((one) => hasFile(run, id, one))
    if (paths.length === 0 || id === absentId) return []
    for (const path of [`${FIRST_DISK}/meta.properties`, ...paths]) {
      new StoppedDisk(cluster.node(1)).write(`/copies/${id}/${basename(path)}`, cluster.node(id).disk.bytes(path))
    }
    cluster.node(1).restart().disk.syncDirectory('/')
    return `/copies/${id}`
  })
}

function newestOf(run: Run, names: readonly string[], refusal: string): string {
  assert.ok(names.length > 0, `the command refuses: ${refusal}`)
  run.count('choices')
  const copies = storedCopies(run)
  const newest = Math.max(...copies.map(({ stamp }) => stamp))
  const isNewest = (name: string) => copies.some(({ id, stamp }) => stamp === newest && name.endsWith(String(id)))
  return names.find(isNewest) ?? 'log'
}

/** Resolves to null on success. An interruption strikes at a write to the disk or to etcd. */
async function runOn(run: Run, id: number, options: RecoveryOptions, mayInterrupt: boolean): Promise<string | null> {
  const { cluster, random } = run
  const { etcd } = cluster
  const outcome = Promise.withResolvers<string | null>()
  let stepsLeft = mayInterrupt ? random.between(1, etcd === null ? 40 : 10) : Number.POSITIVE_INFINITY
  const step = (): void => {
    if (--stepsLeft !== 0) return
    run.count('interruptions')
    halt(run, id, random.pick(['kill', 'crash']))
    outcome.resolve(INTERRUPTED)
  }
  const hook: DiskHook = (_, operation) => {
    if (['write', 'sync', 'rename', 'remove'].includes(operation)) step()
    return null
  }
  cluster.diskHooks.add(hook)
  if (etcd !== null) etcd.onRequest = (body) => (body.includes('request_put') ? step() : undefined)
  cluster.note(`the command runs on node ${id} with ${JSON.stringify(options)}`)
  const properties = Object.fromEntries(
    Object.entries(cluster.propertiesOf(id)).map(([name, value]) => [name, String(value)]),
  )
  recoverMetadata(cluster.node(id).restart(), properties, options).then(
    () => outcome.resolve(null),
    (error) => (error instanceof ConfigError ? outcome.resolve(error.message) : outcome.reject(error)),
  )
  const refusal = await cluster.runUntilSettled(outcome.promise)
  stepsLeft = Number.POSITIVE_INFINITY
  cluster.diskHooks.delete(hook)
  cluster.note(`the command ends: ${refusal ?? 'done'}`)
  // The lease of a controller that has crashed expires meanwhile.
  await cluster.simulation.run(3000)
  return refusal
}
