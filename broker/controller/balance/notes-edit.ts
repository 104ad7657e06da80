// Collects one decision's changes to the controller's notes, and turns them into one record for each resource.

import { type AutomaticMove, NOTES, type Notes, notesText } from '../../../protocol/controller-notes.ts'
import { notesIn } from '../../metadata/controller-notes.ts'
import { ConfigsImage, type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { recordMaker } from '../decision.ts'

export class NotesEdit {
  readonly #image: MetadataImage
  readonly #edited = new Map<string, { readonly type: number; readonly name: string; readonly notes: Notes }>()

  constructor(image: MetadataImage) {
    this.#image = image
  }

  of(type: number, name: string): Notes {
    return this.#edited.get(ConfigsImage.key(type, name))?.notes ?? notesIn(this.#image.configs.of(type, name))
  }

  set(type: number, name: string, changes: Notes): void {
    this.#edited.set(ConfigsImage.key(type, name), { type, name, notes: { ...this.of(type, name), ...changes } })
  }

  /** null removes the partition's move. */
  setMove(topic: string, index: number, move: AutomaticMove | null): void {
    const { [index]: _replaced, ...others } = this.of(RESOURCE.topic, topic).moves ?? {}
    this.set(RESOURCE.topic, topic, { moves: move === null ? others : { ...others, [index]: move } })
  }

  setVacated(topic: string, brokerId: number, isVacated: boolean): void {
    const { vacated = [] } = this.of(RESOURCE.topic, topic)
    if (vacated.includes(brokerId) === isVacated) return
    const next = isVacated ? [...vacated, brokerId] : vacated.filter((id) => id !== brokerId)
    this.set(RESOURCE.topic, topic, { vacated: next })
  }

  records(): MetadataRecord[] {
    const make = recordMaker(this.#image)
    return [...this.#edited.values()].flatMap(({ type, name, notes }) => {
      const value = notesText(notes)
      if (value === notesText(notesIn(this.#image.configs.of(type, name)))) return []
      return make('ConfigRecord', { resourceType: type, resourceName: name, name: NOTES, value })
    })
  }
}
