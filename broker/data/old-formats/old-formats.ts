// Message formats 0 and 1 as the rest of the broker sees them: Produce 0–2 is converted up, and Fetch 0–3 down. The
// converter is loaded when the first such request arrives.

import type { Converter } from './converter.ts'
import type { ConverterParts } from './parts.ts'

let loaded: typeof import('./converter.ts') | null = null

/** A simulation calls this first, because an import takes real time and would make a seed's run irreproducible. */
export async function loadConverter(): Promise<typeof import('./converter.ts')> {
  loaded ??= await import('./converter.ts')
  return loaded
}

export class OldFormats {
  readonly #parts: ConverterParts
  #converter: Converter | null = null

  constructor(parts: ConverterParts) {
    this.#parts = parts
  }

  async converter(): Promise<Converter> {
    const { Converter } = await loadConverter()
    this.#converter ??= new Converter(this.#parts)
    return this.#converter
  }
}
