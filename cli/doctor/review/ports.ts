// Reviews the ports of the brokers and the controllers: whether a stranger gets in, and when certificates expire.
//
// A broker does not report the properties of a single listener, so each port with TLS is asked itself, without any
// credentials. Only addresses that the cluster's own properties or its quorum name are connected to.

import { controllersOf } from '../../../broker/config/controllers.ts'
import { parsePairs } from '../../../broker/network/listeners.ts'
import { describeControllers } from '../../../client/admin/voter-changes.ts'
import { asClientError, ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { expiryOf } from '../../../host/certificate-chain.ts'
import { isLoopback } from '../../../host/ip-address.ts'
import { type Address, formatAddress } from '../../../host/network.ts'
import type { Examiner } from '../endpoint.ts'
import type { Finding } from '../finding.ts'
import { type Probe, probe } from '../probe.ts'
import { type ConfiguredBroker, listOf, textOf } from './settings.ts'
import { ok, problem, unknown, warning } from './verdicts.ts'

const DAY_MS = 86_400_000
/** As in the alert rules. */
const MIN_DAYS = 7
const AMPLE_DAYS = 30
const MAX_CHAIN_LENGTH = 10
const CONTROLLER_LISTS = ['controller.quorum.voters', 'controller.quorum.bootstrap.servers']
const FROM_INSIDE = "Run the review on a node's machine, or on one that reaches this port."

interface Endpoint extends Address {
  /** A listener's name or a URL's scheme, in upper case. */
  readonly name: string
}

function endpointsOf(broker: ConfiguredBroker, property: string): Endpoint[] {
  return listOf(broker, property).map((text) => {
    const [, name = '', host = '', port = '0'] = /^(.*?):\/\/\[?(.*?)\]?(?::(\d+))?\/?$/.exec(text) ?? []
    return { name: name.toUpperCase(), host, port: Number(port) }
  })
}

/** null if the port cannot be reached from here, or does not begin a handshake. */
async function knock(address: Address, broker: ConfiguredBroker, { timeoutMs }: Examiner): Promise<Probe | null> {
  // The loopback address of a remote broker would lead to some other program on this machine.
  const isElsewhere = isLoopback(address.host) && !isLoopback(broker.host)
  if (isElsewhere || address.port < 1 || address.port > 65_535) return null
  const found = await probe(address, undefined, timeoutMs)
  return found.tls === null ? null : found
}

const unreachable = (subject: string, address: Address): Finding =>
  unknown(subject, `no TLS connection to ${formatAddress(address)} can be made from here`, FROM_INSIDE)

function reviewCertificate(owner: string, { tls }: Probe, { host, security }: Examiner): Finding {
  const subject = `certificate of ${owner}`
  const chain: string[] = []
  for (let one = tls?.certificate; one && chain.length < MAX_CHAIN_LENGTH; one = one.issuerCertificate) {
    chain.push(one.toString())
  }
  if (chain.length === 0) {
    const remedy = 'Read the metric milena_certificate_expiry_timestamp_seconds, or the file itself.'
    return unknown(subject, 'it is shown only to a client with a certificate', remedy)
  }
  const endMs = expiryOf(chain, security.tls?.trusted ?? [])
  const days = (endMs - host.clock.now()) / DAY_MS
  const message = `it ${days < 0 ? 'expired' : 'expires'} on ${new Date(endMs).toISOString().slice(0, 10)}`
  if (days >= AMPLE_DAYS) return ok(subject, message)
  const remedy = 'Replace its file, for example after milena init DIRECTORY --renew. No restart is needed.'
  return (days < MIN_DAYS ? problem : warning)(subject, 'certificate-expiring', message, remedy)
}

/** On loopback only the users of that machine are concerned. */
const exposed = ({ host }: Address) => (isLoopback(host) ? warning : problem)

/** The advertised address, or else the bound one. A wildcard stands for the broker's own host. */
function reachedAt(bound: Endpoint, broker: ConfiguredBroker, advertised: readonly Endpoint[] = []): Address {
  const { host, port } = advertised.find(({ name }) => name === bound.name) ?? bound
  return { host: ['', '0.0.0.0', '::'].includes(host) ? broker.host : host, port }
}

export async function reviewListeners(broker: ConfiguredBroker, examiner: Examiner): Promise<Finding[]> {
  const protocols = parsePairs(textOf(broker, 'listener.security.protocol.map').toUpperCase())
  const kafka = endpointsOf(broker, 'listeners').map(async (listener): Promise<Finding[]> => {
    const { name } = listener
    const subject = `listener ${name}`
    // A controller's listener that the map omits is PLAINTEXT.
    const protocol = protocols.get(name) ?? name
    if (!protocol.endsWith('SSL')) {
      if (controllerListenersOf(broker).includes(name)) return [openController(subject, listener, protocol)]
      const message = protocol === 'SASL_PLAINTEXT' ? 'it is not encrypted' : 'it has neither a login nor encryption'
      const remedy =
        `Map ${name} to SASL_SSL in listener.security.protocol.map; milena init writes a complete example. ` +
        'That locks out the clients and nodes that use it now, so move them to a second, secured listener first.'
      return [exposed(listener)(subject, 'open-listener', message, remedy)]
    }
    const address = reachedAt(listener, broker, endpointsOf(broker, 'advertised.listeners'))
    const found = await knock(address, broker, examiner)
    if (found === null) return [unreachable(subject, address)]
    return [reviewLogin(listener, protocol, found), reviewCertificate(subject, found, examiner)]
  })
  const reviewWeb = (name: string, property: string, hasProxy: boolean) =>
    endpointsOf(broker, property).map(async (listener): Promise<Finding[]> => {
      const subject = `the ${name}`
      if (listener.name === 'HTTP') {
        const verdict = hasProxy ? warning : exposed(listener)
        const remedy = `Use https:// in ${property}, unless only a proxy with TLS can reach the port.`
        return [verdict(name, 'open-listener', 'passwords and tokens are not encrypted', remedy)]
      }
      const address = reachedAt(listener, broker)
      const found = await knock(address, broker, examiner)
      return [found ? reviewCertificate(subject, found, examiner) : unreachable(`certificate of ${subject}`, address)]
    })
  const web = [
    ...reviewWeb('REST API', 'milena.service.listeners', textOf(broker, 'milena.service.url').startsWith('https:')),
    ...reviewWeb('schema registry', 'milena.registry.listeners', false),
  ]
  const none = unknown('listeners', 'they are not reported', "Look at the broker's properties yourself.")
  return [...(kafka.length === 0 ? [none] : []), ...(await Promise.all([...kafka, ...web])).flat()]
}

function reviewLogin(listener: Endpoint, protocol: string, found: Probe): Finding {
  const subject = `listener ${listener.name}`
  if (protocol === 'SASL_SSL') return ok(subject, 'it needs TLS and a login')
  if (found.protocol === 'closed') return ok(subject, 'it needs TLS and a client certificate')
  if (found.protocol !== 'kafka') return unknown(subject, 'it does not respond as a Kafka listener', FROM_INSIDE)
  const remedy = `Set listener.name.${listener.name.toLowerCase()}.ssl.client.auth=required, or use SASL_SSL.`
  return exposed(listener)(subject, 'open-listener', 'it serves clients without a login or a certificate', remedy)
}

function controllerListenersOf(broker: ConfiguredBroker): string[] {
  const names = listOf(broker, 'controller.listener.names').map((name) => name.toUpperCase())
  return names.length === 0 ? ['CONTROLLER'] : names
}

function openController(subject: string, listener: Endpoint, protocol: string): Finding {
  const open = 'it has neither a login nor encryption, and all metadata passes through it'
  const remedy =
    `Replace ${listener.name} by a listener with SASL_SSL, or with SSL and client certificates. ` +
    'docs/guides/security.md says how to do that while the cluster runs.'
  return exposed(listener)(
    subject,
    'open-listener',
    protocol === 'SASL_PLAINTEXT' ? 'it is not encrypted' : open,
    remedy,
  )
}

/** Of the controllers that are none of the brokers. They are judged by the protocol with which brokers call them. */
export async function reviewControllers(
  client: KafkaClient,
  brokers: readonly ConfiguredBroker[],
  examiner: Examiner,
): Promise<Finding[]> {
  // Voters that have recorded their directories may differ from the files, and bootstrap servers have no ids.
  const quorum = await describeControllers(client).catch(asClientError)
  const voters = quorum instanceof ClientError ? [] : quorum.voters.filter(({ directoryId }) => directoryId !== null)
  const current = voters.flatMap(({ id, endpoint }) => (endpoint === null ? [] : { ...endpoint, nodeId: id }))
  const controllersFor = (broker: ConfiguredBroker) =>
    current.length > 0
      ? current
      : controllersOf(Object.fromEntries(CONTROLLER_LISTS.map((name) => [name, textOf(broker, name)])))
  const hasCombinedNode = brokers.some((broker) => textOf(broker, 'process.roles').trim() !== 'broker')
  const named = brokers.flatMap((broker) =>
    controllersFor(broker)
      .filter(({ nodeId }) => (nodeId === undefined ? !hasCombinedNode : brokers.every(({ id }) => id !== nodeId)))
      .map((address) => [formatAddress(address), { address, broker }] as const),
  )
  const reviewed = Array.from(new Map(named), async ([where, { address, broker }]): Promise<Finding[]> => {
    const subject = `controller at ${where}`
    const name = controllerListenersOf(broker)[0]!
    const protocol = parsePairs(textOf(broker, 'listener.security.protocol.map').toUpperCase()).get(name) ?? name
    const listener = { ...address, name }
    if (!protocol.endsWith('SSL')) return [openController(subject, listener, protocol)]
    const found = await knock(address, broker, examiner)
    if (found === null) return [unreachable(subject, address)]
    return [{ ...reviewLogin(listener, protocol, found), subject }, reviewCertificate(subject, found, examiner)]
  })
  return (await Promise.all(reviewed)).flat()
}
