// Brokers that advertise the same address, usually because a line was copied from one node's settings to another's.

import { formatAddress } from '../../../host/network.ts'
import { brokersText } from '../../../protocol/problem-entries.ts'
import { check, nodeSubject } from '../condition.ts'
import { itsBroker, itsNetwork } from '../resources.ts'

const COMMON = {
  section: 'Brokers advertise the same address',
  remedy:
    'Give each broker an address of its own in `advertised.listeners` (in a container, ' +
    '`KAFKA_ADVERTISED_LISTENERS`), and restart those that had a wrong one.',
  isSeenByAll: true,
  hasPlainDetail: true,
}

export const addresses = check({
  what: 'the advertised addresses',
  conditions: {
    peer_address_shared: {
      ...COMMON,
      severity: 'critical',
      title: 'Brokers advertise the same address to each other',
      meaning: 'Only one of them can be reached there, so replication from the others fails.',
      breaks: [itsBroker, itsNetwork],
    },
    client_address_shared: {
      ...COMMON,
      severity: 'warning',
      title: 'Brokers advertise the same address to clients',
      meaning: "The clients of that listener reach only one of them, and cannot use the others' partitions and groups.",
    },
  },
  start: ({ config, metadata }) =>
    function* () {
      const peerListener = config.get('inter.broker.listener.name') ?? config.get('security.inter.broker.protocol')
      // A new node may take over the address of one that is gone.
      const running = [...metadata.image.brokers.values()].filter(({ fenced }) => !fenced)
      const all = running.flatMap(({ id, endPoints }) => endPoints.map((endPoint) => ({ id, ...endPoint })))
      for (const [part, same] of Map.groupBy(all, (one) => formatAddress(one).toLowerCase())) {
        for (const { id, name: listener } of same) {
          const otherIds = same.map((one) => one.id).filter((other) => other !== id)
          if (otherIds.length === 0) continue
          const name = listener === peerListener.toUpperCase() ? 'peer_address_shared' : 'client_address_shared'
          yield { name, subject: nodeSubject(id), part, detail: `also advertised by ${brokersText(otherIds)}` }
        }
      }
    },
})
