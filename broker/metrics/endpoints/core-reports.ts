// Makes the HTTP endpoints of core 0 speak for the whole node. The further cores have no HTTP listener, so core 0 asks
// them at each request. Every sample gets the label `core`.

import type { Host } from '../../../host/host.ts'
import { type Family, family, type Sample } from '../../../host/metrics/exposition.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { array, bool, bytes, string, versions } from '../../../protocol/schema.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import type { ScrapeSource } from './scrapes.ts'

/** A probe is named after the text of its successful response. */
export type Probe = 'ready' | 'in sync'

const ONLY_VERSION = versions(0, 0, { flexible: 0 })
const ProbeCore = privateCall('ProbeCore', ONLY_VERSION, { probe: string() }, { reasons: array({ text: string() }) })
/** Each part has samples of one family, as JSON. */
const ScrapeCore = privateCall(
  'ScrapeCore',
  ONLY_VERSION,
  { excluded: array({ name: string() }) },
  { parts: array({ isOfClients: bool(), json: bytes() }) },
)

const PROBE_TIMEOUT_MS = 5000
/** Below Prometheus's default of 10 s, so that one slow core does not fail the scrape of all. */
const SCRAPE_TIMEOUT_MS = 8000
const SAMPLES_PER_PART = 500

/** JSON has no NaN and no infinity, so a value travels as text. */
type Part = Omit<Family, 'samples'> & { readonly samples: readonly (Omit<Sample, 'value'> & { value: string })[] }

export interface FurtherCore {
  readonly core: number
  readonly isReady: boolean
  readonly problem: string | null
}

/** The side of a further core. */
export function serveCoreReports(
  host: Host,
  calls: PrivateCalls,
  source: ScrapeSource,
  reasons: (probe: Probe) => Promise<string[]>,
): void {
  calls.serve(ProbeCore, async ({ probe }) => ({ reasons: (await reasons(probe as Probe)).map((text) => ({ text })) }))
  calls.serve(ScrapeCore, async ({ excluded }) => {
    const names = new Set(excluded.map(({ name }) => name))
    const slices = new TimeBudget(host, 'background', 'metrics')
    const parts: { isOfClients: boolean; json: Uint8Array }[] = []
    for (const isOfClients of [false, true]) {
      for (const one of isOfClients ? source.clientFamilies() : await source.brokerFamilies(names)) {
        for (const part of names.has(one.name) ? [] : partsOf(one)) {
          if (part.samples.length > 0) parts.push({ isOfClients, json: Buffer.from(JSON.stringify(part)) })
          if (slices.isOver) await slices.next()
        }
      }
    }
    return { parts }
  })
}

function* partsOf({ name, type, help, samples: all }: Family): Generator<Part> {
  let samples: Part['samples'][number][] = []
  for (const sample of all()) {
    if (sample !== null) samples.push({ ...sample, value: String(sample.value) })
    if (sample !== null && samples.length < SAMPLES_PER_PART) continue
    yield { name, type, help, samples }
    samples = []
  }
  yield { name, type, help, samples }
}

interface Asker {
  readonly host: Host
  readonly nodeId: number
  readonly privateCalls: PrivateCalls
}

/** The side of core 0. */
export class CoreReports {
  readonly #asker: Asker
  readonly #cores: () => readonly FurtherCore[]

  constructor(asker: Asker, cores: () => readonly FurtherCore[]) {
    this.#asker = asker
    this.#cores = cores
  }

  async reasons(probe: Probe): Promise<string[]> {
    const { nodeId, privateCalls } = this.#asker
    const asked = this.#cores().map(async ({ core, isReady, problem }) => {
      if (!isReady) return [`core ${core}: ${problem ?? 'starting'}`]
      const response = await privateCalls.toBroker(brokerIdOf(nodeId, core), ProbeCore, { probe }, PROBE_TIMEOUT_MS)
      return (response?.reasons ?? [{ text: 'it does not respond' }]).map(({ text }) => `core ${core}: ${text}`)
    })
    return (await Promise.all(asked)).flat()
  }

  /** Scrapes are rendered one at a time, and each asks for the brokers' families before those of the clients. */
  scrapeSource(own: ScrapeSource): ScrapeSource {
    let ofClients: Family[] = []
    return {
      brokerFamilies: async (excluded) => {
        const asked = Promise.all(this.#cores().map((core) => this.#scrape(core, excluded)))
        const [first, others] = await Promise.all([own.brokerFamilies(excluded), asked])
        ofClients = others.flatMap((one) => one.ofClients)
        return merged([...first.map((one) => labelled(one, 0)), ...others.flatMap((one) => one.ofBroker)])
      },
      clientFamilies: () => merged([...own.clientFamilies().map((one) => labelled(one, 0)), ...ofClients.splice(0)]),
    }
  }

  /** Of a core that does not respond there is one sample, which says that it is not ready. */
  async #scrape({ core, isReady }: FurtherCore, excluded: ReadonlySet<string>) {
    const { host, nodeId, privateCalls } = this.#asker
    const request = { excluded: Array.from(excluded, (name) => ({ name })) }
    const id = brokerIdOf(nodeId, core)
    const response = isReady ? await privateCalls.toBroker(id, ScrapeCore, request, SCRAPE_TIMEOUT_MS) : null
    const found = { ofBroker: [] as Family[], ofClients: [] as Family[] }
    if (response === null)
      found.ofBroker.push(family('milena_ready', 'gauge', '', () => [{ labels: { core }, value: 0 }]))
    const slices = new TimeBudget(host, 'background', 'metrics')
    // The bytes are views of a buffer that is reused after the first await.
    for (const { isOfClients, text } of (response?.parts ?? []).map((one) => ({ ...one, text: decode(one.json) }))) {
      const part: Part = JSON.parse(text)
      const samples = () => part.samples.map((sample) => ({ ...sample, value: Number(sample.value) }))
      found[isOfClients ? 'ofClients' : 'ofBroker'].push(labelled({ ...part, samples }, core))
      if (slices.isOver) await slices.next()
    }
    return found
  }
}

const decode = (json: Uint8Array): string => new TextDecoder().decode(json)

function labelled({ name, type, help, samples }: Family, core: number): Family {
  return family(name, type, help, function* () {
    for (const sample of samples()) yield sample && { ...sample, labels: { ...sample.labels, core } }
  })
}

/** The text format wants all samples of a name together. The first family of a name gives its type and its help. */
function merged(families: readonly Family[]): Family[] {
  return Array.from(Map.groupBy(families, ({ name }) => name).values(), (same) => ({
    ...same[0]!,
    *samples() {
      for (const one of same) yield* one.samples()
    },
  }))
}
