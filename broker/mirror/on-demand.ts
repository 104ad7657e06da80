// Loads the code for mirrors when the cluster has one, or when an operator asks about them.

import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MirrorError } from '../../protocol/mirrors.ts'
import { type EndRequest, failed, type ProducerResponse } from '../coordinator/transaction/end-transaction.ts'
import { type ConfigResource, RESOURCE } from '../metadata/image.ts'
import { linkIn, mirrorLinks } from '../metadata/mirrored-topics.ts'
import { FindCopiedMarkers } from './commits/calls.ts'
import type { MirrorContext } from './context.ts'
import { MIRRORS } from './entries.ts'
import type { Mirrors } from './mirrors.ts'

const RELOAD_MS = 5000

let code: typeof import('./mirrors.ts') | null = null

/** A simulation calls this first, because an import takes real time. */
export async function loadMirrors() {
  code ??= await import('./mirrors.ts')
  return code
}

export class MirrorsOnDemand {
  #context: MirrorContext | null = null
  #loaded: Mirrors | null = null
  #refusedCommits: RateLimitedLog | null = null

  get loaded(): Mirrors | null {
    return this.#loaded
  }

  start(context: MirrorContext): void {
    const { catalog, metadata, privateCalls } = context
    this.#context = context
    privateCalls.serve(FindCopiedMarkers, async (asked) => (await loadMirrors()).commits.findMarkers(context, asked))
    catalog.subscribe(MIRRORS, () => this.#loadInBackground())
    // A topic outlives its mirror, and its next leader may have transactions to abort (copy/open-transactions.ts).
    metadata.subscribe(({ configs }, { changedConfigs }) => {
      const isForced = ({ type, name }: ConfigResource) =>
        type === RESOURCE.topic && linkIn(configs.of(type, name))?.isForced
      if (changedConfigs.some(isForced)) this.#loadInBackground()
    })
    const hasForced = [...mirrorLinks(metadata.image.configs).values()].some(({ isForced }) => isForced)
    if (hasForced || catalog.list(MIRRORS).length > 0) this.#loadInBackground()
  }

  async load(): Promise<Mirrors> {
    const { Mirrors } = await loadMirrors()
    if (this.#context === null) throw new MirrorError('unavailable', 'the broker is starting or stopping')
    this.#loaded ??= new Mirrors(this.#context)
    return this.#loaded
  }

  async repeatCommit(request: EndRequest, mayWrite: (topic: string) => boolean): Promise<ProducerResponse> {
    const { commits } = await loadMirrors()
    if (this.#context === null) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    const { logger, timers } = this.#context.host
    this.#refusedCommits ??= new RateLimitedLog(logger, timers)
    return await commits.repeatCommit(this.#context, this.#refusedCommits, request, mayWrite)
  }

  stop(): void {
    this.#context = null
    this.#loaded?.stop()
    this.#refusedCommits?.flush()
  }

  #loadInBackground(): void {
    this.load().catch((error: unknown) => {
      const host = this.#context?.host
      host?.logger.error('the code for mirrors cannot be loaded', { error: String(error) })
      host?.timers.after(RELOAD_MS, () => this.#loadInBackground())
    })
  }
}
