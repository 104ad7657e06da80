// Reads the controller's annotations (protocol/controller-annotations.ts) from the image.

import {
  type Annotations,
  type AutomaticMoves,
  CONTROLLER_ANNOTATIONS,
  NO_ANNOTATIONS,
  parseAnnotations,
} from '../../protocol/controller-annotations.ts'
import { type ConfigsImage, RESOURCE } from './image.ts'

const parsed = new WeakMap<object, Annotations>()

/** `values` are the configs of one resource. */
export function annotationsIn(values: ReadonlyMap<string, string>): Annotations {
  if (!values.has(CONTROLLER_ANNOTATIONS)) return NO_ANNOTATIONS
  const annotations = parsed.get(values) ?? parseAnnotations(values.get(CONTROLLER_ANNOTATIONS))
  parsed.set(values, annotations)
  return annotations
}

export const topicAnnotations = (configs: ConfigsImage, topic: string): Annotations =>
  annotationsIn(configs.of(RESOURCE.topic, topic))

/** The empty name stands for the cluster. */
export const brokerAnnotations = (configs: ConfigsImage, brokerId: number | ''): Annotations =>
  annotationsIn(configs.of(RESOURCE.broker, String(brokerId)))

const indexed = new WeakMap<ConfigsImage, ReadonlyMap<string, AutomaticMoves>>()

/** By topic name. The configs are searched once after each change. */
export function automaticMoves(configs: ConfigsImage): ReadonlyMap<string, AutomaticMoves> {
  const known = indexed.get(configs)
  if (known !== undefined) return known
  const found = new Map<string, AutomaticMoves>()
  for (const [{ type, name }, values] of configs) {
    const { moves } = type === RESOURCE.topic ? annotationsIn(values) : NO_ANNOTATIONS
    if (moves !== undefined) found.set(name, moves)
  }
  indexed.set(configs, found)
  return found
}
