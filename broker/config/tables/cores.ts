// The keys of a node with several cores.

import { boolean, string } from '../config-row.ts'

export const coresConfigs = {
  'milena.core.role': string(null, {
    values: ['staying', 'leaving'],
    internal: true,
    doc: 'Set by a node for the broker of a further core.',
  }),
  'milena.core.shares.listener': boolean(false, {
    internal: true,
    doc: 'Set by a node whose cores reach its controller at the inter-broker listener.',
  }),
}
