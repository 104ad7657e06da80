// Reads the controller's notes (protocol/controller-notes.ts) from the image.

import { type AutomaticMoves, NO_NOTES, NOTES, type Notes, parseNotes } from '../../protocol/controller-notes.ts'
import { type ConfigsImage, RESOURCE } from './image.ts'

const parsed = new WeakMap<object, Notes>()

/** `values` are the configs of one resource. */
export function notesIn(values: ReadonlyMap<string, string>): Notes {
  if (!values.has(NOTES)) return NO_NOTES
  const notes = parsed.get(values) ?? parseNotes(values.get(NOTES))
  parsed.set(values, notes)
  return notes
}

export const topicNotes = (configs: ConfigsImage, topic: string): Notes => notesIn(configs.of(RESOURCE.topic, topic))

/** The empty name stands for the cluster. */
export const brokerNotes = (configs: ConfigsImage, brokerId: number | ''): Notes =>
  notesIn(configs.of(RESOURCE.broker, String(brokerId)))

const indexed = new WeakMap<ConfigsImage, ReadonlyMap<string, AutomaticMoves>>()

/** By topic name. The configs are searched once after each change. */
export function automaticMoves(configs: ConfigsImage): ReadonlyMap<string, AutomaticMoves> {
  const known = indexed.get(configs)
  if (known !== undefined) return known
  const found = new Map<string, AutomaticMoves>()
  for (const [{ type, name }, values] of configs) {
    const { moves } = type === RESOURCE.topic ? notesIn(values) : NO_NOTES
    if (moves !== undefined) found.set(name, moves)
  }
  indexed.set(configs, found)
  return found
}
