// Collects one decision's changes to the controller's annotations, and turns them into one record for each resource.

import {
  type Annotations,
  type AutomaticMove,
  annotationsText,
  CONTROLLER_ANNOTATIONS,
} from '../../../protocol/controller-annotations.ts'
import { annotationsIn } from '../../metadata/controller-annotations.ts'
import { ConfigsImage, type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { recordMaker } from '../decision.ts'

export class AnnotationsEdit {
  readonly #image: MetadataImage
  readonly #edited = new Map<
    string,
    { readonly type: number; readonly name: string; readonly annotations: Annotations }
  >()

  constructor(image: MetadataImage) {
    this.#image = image
  }

  of(type: number, name: string): Annotations {
    return (
      this.#edited.get(ConfigsImage.key(type, name))?.annotations ?? annotationsIn(this.#image.configs.of(type, name))
    )
  }

  set(type: number, name: string, changes: Annotations): void {
    this.#edited.set(ConfigsImage.key(type, name), { type, name, annotations: { ...this.of(type, name), ...changes } })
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
    return [...this.#edited.values()].flatMap(({ type, name, annotations }) => {
      const value = annotationsText(annotations)
      if (value === annotationsText(annotationsIn(this.#image.configs.of(type, name)))) return []
      return make('ConfigRecord', { resourceType: type, resourceName: name, name: CONTROLLER_ANNOTATIONS, value })
    })
  }
}
