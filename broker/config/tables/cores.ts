// The keys of a node with several cores.

import { int, password, string } from '../config-row.ts'
import { coresFault } from '../cores.ts'

export const coresConfigs = {
  'milena.cores': string('1', {
    check: coresFault,
    doc: 'Brokers that this node runs, one for each core; auto for as many as it has CPUs, up to 16. Same as --cores.',
  }),
  'milena.cores.port.step': int(10, {
    min: 1,
    max: 10_000,
    doc: "Distance from the ports of one core's listeners, bound and advertised, to those of the next.",
  }),
  'milena.core.role': string(null, {
    values: ['staying', 'leaving'],
    internal: true,
    doc: 'Set by a node for the broker of a further core.',
  }),
  'milena.core.listener.key': password(null, {
    internal: true,
    doc: 'Set by a node whose cores reach its controller at the inter-broker listener, which they do with this secret.',
  }),
}
