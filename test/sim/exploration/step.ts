// What may happen next. The steps form a fixed table, so that a trace is a list of their indexes.

import { NODE_IDS } from './layout.ts'
import type { Node, World } from './world.ts'

/** The kinds of faults that the guarantees cover. */
export const FAULTS = [
  'power failure',
  'crash',
  'clean stop',
  'empty disk',
  'fencing',
  'lag',
  'preferred election',
  'late metadata',
  'late fetch',
  'timeout',
] as const

/** A disk that loses fsynced records without a sign is beyond the model of faults. */
export const SILENT_LOSSES = ['silent loss of shared records', 'silent loss of any records'] as const

export type Fault = (typeof FAULTS)[number] | (typeof SILENT_LOSSES)[number]

export interface Step {
  readonly text: string
  /** `progress` is what the cluster does by itself, sooner or later. Only faults count towards the bound. */
  readonly kind: 'progress' | 'write' | Fault
  /** The node that this step starts, which a dead node never does. */
  readonly startedId?: number
  readonly isPossible: (world: World) => boolean
  readonly run: (world: World) => void
}

/** The same step for each node. `#` in the text stands for its id. */
export function atEachNode(
  kind: Step['kind'],
  text: string,
  isPossible: (node: Node, world: World) => boolean,
  run: (node: Node, world: World) => void,
): Step[] {
  return NODE_IDS.map((id) => ({
    kind,
    text: text.replace('#', String(id)),
    isPossible: (world) => isPossible(world.node(id), world),
    run: (world) => run(world.node(id), world),
  }))
}

export const has = (set: number, id: number): boolean => (set & (1 << id)) !== 0
