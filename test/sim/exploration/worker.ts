// Explores in a worker, which has its own copy of every module. To weaken a rule, a module hook changes the source as
// it loads, so no file is written.

import { registerHooks } from 'node:module'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { mutate } from '../cluster/mutations.ts'
import type { Bounds, Result } from './search.ts'
import type { WeakenedRule } from './weakened-rules.ts'

export function exploreInWorker(bounds: Bounds, patches: WeakenedRule['patches'] = []): Promise<Result> {
  const worker = new Worker(new URL(import.meta.url), {
    workerData: { patches, bounds },
    execArgv: ['--conditions=milena-source'],
  })
  const result = new Promise<Result>((resolve, reject) => worker.once('message', resolve).once('error', reject))
  return result.finally(() => worker.terminate())
}

if (!isMainThread) {
  const { patches, bounds } = workerData
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const own = patches.filter(({ file }) => url === new URL(`../../../${file}`, import.meta.url).href)
      if (own.length === 0) return loaded
      return { ...loaded, source: own.reduce(mutate, Buffer.from(loaded.source as Uint8Array).toString()) }
    },
  })
  const { explore } = await import('./search.ts')
  parentPort!.postMessage(explore(bounds))
}
