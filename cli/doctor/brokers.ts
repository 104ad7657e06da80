// Examines the address that each broker advertises. Clients use the bootstrap address only to learn these.

import { formatAddress } from '../../host/network.ts'
import type { ResponseOf } from '../../protocol/apis.ts'
import { brokersText } from '../../protocol/problem-entries.ts'
import { type Examiner, examine } from './endpoint.ts'
import type { Diagnosis, Finding } from './finding.ts'

const ADDRESS_CAUSES = ['unknown-host', 'nothing-listening', 'no-route', 'no-response', 'http-port', 'wrong-protocol']

const SHARED_REMEDY =
  'Give each broker an address of its own in advertised.listeners (in a container, KAFKA_ADVERTISED_LISTENERS), and ' +
  'restart those that had a wrong one.'

/** For a bootstrap address whose Metadata response lists no broker. */
export const NO_BROKERS: Diagnosis = {
  cause: 'advertised-address',
  message: 'responds, but no broker advertises an address for this listener',
  remedy: 'Add the listener to advertised.listeners of every broker, and restart them. Or use another listener.',
}

/** One finding for each broker, by id. */
export function examineBrokers({ brokers, clusterId }: ResponseOf<'Metadata'>, examiner: Examiner): Promise<Finding[]> {
  const examineBroker = async (broker: (typeof brokers)[number]): Promise<Finding> => {
    const subject = `broker ${broker.nodeId}`
    const advertises = `advertises ${formatAddress(broker)}`
    const address = formatAddress(broker).toLowerCase()
    const others = brokers.filter((other) => other !== broker && formatAddress(other).toLowerCase() === address)
    if (others.length > 0) {
      const message = `${advertises}, the same address as ${brokersText(others.map(({ nodeId }) => nodeId))}`
      return { subject, status: 'problem', cause: 'advertised-address', message, remedy: SHARED_REMEDY }
    }
    const { metadata, diagnosis } = await examine({ host: broker.host, port: broker.port }, examiner)
    if (metadata?.clusterId === clusterId) return { subject, status: 'ok', message: `${advertises}, which works` }
    const message = `${advertises}, but ${diagnosis?.message ?? 'a broker of another cluster listens there'}`
    if (diagnosis !== null && !ADDRESS_CAUSES.includes(diagnosis.cause)) {
      return { subject, status: 'problem', ...diagnosis, message }
    }
    // A change of the address, and the restart for it, would not help a broker that is only full.
    const check =
      diagnosis?.cause === 'no-response'
        ? 'First see whether `milena problems` lists the broker as overloaded or at a limit. If it does not: '
        : ''
    const remedy =
      check +
      `Set advertised.listeners of broker ${broker.nodeId} (in a container, KAFKA_ADVERTISED_LISTENERS) to an ` +
      'address at which this machine reaches it, and restart it. Clients in different networks need a listener ' +
      'each. If the address is right, the broker has just stopped or a firewall is in the way.'
    return { subject, status: 'problem', cause: 'advertised-address', message, remedy }
  }
  return Promise.all(brokers.toSorted((a, b) => a.nodeId - b.nodeId).map(examineBroker))
}
