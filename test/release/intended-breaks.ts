// What the latest release has offered and this checkout no longer does. The changelog has the upgrade step of each.

import { ALWAYS_ON, FORMER_KNOBS } from '../../broker/config/tables/removed.ts'

const CHANGED_DEFAULTS = ['broker `milena.service.max.changes.per.hour` is `0` by default']
const REMOVED_FLAGS = /^milena users (create|add) (-y|--yes)$/
const OF_SEPARATE_ETCD = /^milena (init --metadata |kubernetes etcd-member)/
const OF_OLD_SERVERS = /^milena (init --upgrade$|servers (move-from-etcd|restart --etcd$|apply --new-etcd$))/
const OF_NODES_ON_ETCD = /\bmilena(\.etcd\.|\.cluster\.name\b|_etcd_| cluster move-to-etcd\b)/
const MAKE_DYNAMIC = /^milena cluster voters make-dynamic/
const OLD_NAME = 'milena.queued.max.answer.bytes'

/** `fact` is a line of declared-surface.ts, or the name of a config. */
export function isIntendedBreak(fact: string): boolean {
  if (fact.includes(OLD_NAME) || OF_OLD_SERVERS.test(fact)) return true
  if (MAKE_DYNAMIC.test(fact) || OF_NODES_ON_ETCD.test(fact)) return true
  if (REMOVED_FLAGS.test(fact) || OF_SEPARATE_ETCD.test(fact)) return true
  return (
    CHANGED_DEFAULTS.includes(fact) ||
    fact.split(/[\s`]/).some((word) => ALWAYS_ON.includes(word) || FORMER_KNOBS.includes(word))
  )
}
