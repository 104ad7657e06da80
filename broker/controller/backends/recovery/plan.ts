// The plan of one recovery, which is the same wherever the log is kept. Making it changes nothing.
//
//   the log, and the brokers' copies ──▶ choice.ts ──▶ restored-image.ts ──▶ local-log.ts or etcd-log.ts

import type { Host } from '../../../../host/host.ts'
import { nodeOf } from '../../../../protocol/broker-ids.ts'
import { generationOf, stalenessOf, termsOf } from '../../../metadata/history.ts'
import type { MetadataImage } from '../../../metadata/image.ts'
import { candidatesOf, choose, decisionFor, forkOffsetOf, includes, settles } from './choice.ts'
import { differences } from './differences.ts'
import { restoredImage } from './restored-image.ts'
import { type BrokerState, type Candidate, LOG, logSource, RecoveryError, type Source, sourcesOf } from './sources.ts'

/** The cluster's metadata log, as a recovery has found it. */
export interface FoundLog {
  /** The prefix in etcd, or the directory. */
  readonly place: string
  /** null if the log is missing or cannot be read. */
  readonly image: MetadataImage | null
  /** Why the log cannot stay as it is, whatever the copies show. */
  readonly fault: string | null
  /** The end offset of a log that cannot be read, as far as it is known. */
  readonly endOffset: number
  /** A controller is writing to it. */
  readonly isInUse: boolean
  /** Keeps the log, and puts the image in its place in one atomic step. Resolves to where it is kept, if anywhere. */
  replace(image: MetadataImage): Promise<string | null>
}

export interface Wishes {
  /** The name of the source to take. */
  readonly from?: string | undefined
  readonly withoutIds?: readonly number[] | undefined
}

export interface SourceReport {
  readonly name: string
  readonly endOffset: number
  /** `newer` and `forked` have changes that are not taken. `lost`: the broker has seen some, but has no copy. */
  readonly relation: 'taken' | 'included' | 'given up' | 'newer' | 'forked' | 'lost'
  readonly differences: readonly string[]
}

export interface Plan {
  readonly log: FoundLog
  /** False if every known broker accepts the log as it is. */
  readonly isNeeded: boolean
  /** The names of the sources among which the operator has to choose; otherwise empty. */
  readonly choices: readonly string[]
  readonly sources: readonly SourceReport[]
  /** The nodes that may have a newer copy than those that were found. */
  readonly missingIds: readonly number[]
  /** The brokers that will set their replicas aside, and copy them again. */
  readonly forkedIds: readonly number[]
  /** Resolves as `FoundLog.replace`. @throws {RecoveryError} while there are `choices`. */
  apply(): Promise<string | null>
}

/** @throws {RecoveryError} if there is nothing to take. */
export function planRecovery(host: Host, log: FoundLog, states: readonly BrokerState[], wishes: Wishes = {}): Plan {
  const { from, withoutIds = [] } = wishes
  const current = log.image && logSource(log.image)
  const sources = [...(current === null ? [] : [current]), ...sourcesOf(states)]
  const best = from === undefined ? choose(sources) : [named(from, sources, current)]
  const [taken] = best
  if (taken === undefined) {
    const advice = 'name copies with --copy, or put a backup of the log in its place first'
    throw new RecoveryError(`${log.place} ${log.fault}, and no copy of the metadata was found: ${advice}`)
  }
  const isLogTaken = taken.name === LOG
  const isAccepted = sources.every((one) => stalenessOf(taken.image, one) === null)
  const isForced = from === LOG && termsOf(taken.image).at(-1)?.restore === undefined
  const choices = best.length > 1 ? best.map(({ name }) => name) : []
  const decision = decisionFor(taken, sources, withoutIds)
  const ends = [{ endOffset: log.endOffset, epoch: 0 }, ...sources.flatMap(({ applied }) => applied ?? [])]
  return {
    log,
    isNeeded: isForced || log.fault !== null || !isLogTaken || !isAccepted || choices.length > 0,
    choices,
    sources: sources.map((one) => reportOn(one, taken)),
    missingIds: missingNodes(taken, sources).filter((id) => !withoutIds.includes(id)),
    forkedIds: decision.forkedIds,
    async apply() {
      if (choices.length > 0) throw new RecoveryError(choiceText(choices))
      return await log.replace(restoredImage(host, taken.image, Math.max(...ends.map(generationOf)) + 1, decision))
    },
  }
}

export function choiceText(choices: readonly string[]): string {
  const options = choices.map((name) => `--from ${name}`).join(' or ')
  return `nodes have served different histories of the metadata: choose one with milena metadata recover ${options}`
}

/** For a start that recovers the metadata by itself. A node with a newer copy that is not known here will refuse it. */
export async function recoverAtStart(host: Host, log: FoundLog, states: readonly BrokerState[]): Promise<void> {
  const plan = planRecovery(host, log, states)
  if (!plan.isNeeded) return
  const keptIn = await plan.apply()
  const { name: from, endOffset } = plan.sources.find(({ relation }) => relation === 'taken')!
  const message = 'the metadata is restored; nothing is deleted until you run milena metadata confirm'
  host.logger.warn(message, { from, endOffset, keptIn })
}

/** A log that has every change of the named copy stands for it, so that a repeated command undoes nothing. */
function named(name: string, sources: readonly Source[], current: Candidate | null): Candidate {
  const candidates = candidatesOf(sources)
  const found = candidates.find((one) => one.name === name)
  if (found !== undefined) return current !== null && includes(current.image, found.image) ? current : found
  throw new RecoveryError(`--from ${name} is none of: ${candidates.map((one) => one.name).join(', ')}`)
}

function reportOn(source: Source, taken: Candidate): SourceReport {
  const { name, image, copied, applied } = source
  const report = { name, endOffset: (copied ?? applied)!.endOffset, differences: [] }
  if (image === null) return { ...report, relation: stalenessOf(taken.image, source) === null ? 'included' : 'lost' }
  if (name === taken.name) return { ...report, relation: 'taken' }
  if (includes(taken.image, image)) return { ...report, relation: 'included' }
  if (settles(taken.image, { ...source, image })) return { ...report, relation: 'given up' }
  const relation = includes(image, taken.image) ? 'newer' : 'forked'
  return { ...report, relation, differences: differences(taken.image, image) }
}

/** A node that has registered on another branch has accepted that one, and so has no copy beyond it. */
function missingNodes(taken: Candidate, sources: readonly Source[]): number[] {
  const forks = candidatesOf(sources).filter((one) => !settles(taken.image, one))
  const joined = forks.flatMap(({ image }) =>
    [...image.brokers.values()].filter(({ epoch }) => epoch >= forkOffsetOf(image, taken.image)),
  )
  const heardIds = new Set([...sources.map(({ nodeId }) => nodeId), ...joined.map(({ id }) => nodeOf(id))])
  const nodeIds = new Set(Array.from(taken.image.brokers.values(), ({ id }) => nodeOf(id)))
  return [...nodeIds].filter((id) => !heardIds.has(id)).sort((left, right) => left - right)
}
