// Properties of the moves that the controller makes by itself. The node that is the controller supplies them, except
// the throttle, which each node applies.

import { boolean, long } from '../config-row.ts'

export const balanceConfigs = {
  'milena.auto.balance.enable': boolean(false, {
    dynamic: 'cluster',
    doc: 'Whether the controller rebuilds the replicas of nodes that stay down, and fills new or underused nodes.',
  }),
  'milena.auto.balance.delay.ms': long(600_000, {
    min: 100,
    dynamic: 'cluster',
    doc: 'How long a node must be down before its replicas are rebuilt on other nodes.',
  }),
  'milena.auto.balance.bytes.per.second': long(52_428_800, {
    min: 1024,
    dynamic: 'cluster',
    doc: "Bytes per second that a node sends, and that it fetches, for the controller's own moves.",
  }),
}
