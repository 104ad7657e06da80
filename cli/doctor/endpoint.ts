// Examines one Kafka address: connects as any command would, and if that fails, finds out why.

import { mechanismNamed, STANDARD_MECHANISMS } from '../../client/connection/sasl/mechanisms.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import { ClientError } from '../../client/errors.ts'
import type { Host } from '../../host/host.ts'
import type { Address } from '../../host/network.ts'
import { formatAddress } from '../../host/network.ts'
import { PROBE_MARK } from '../../host/probe-mark.ts'
import type { ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { KafkaTarget } from '../connection/kafka-target.ts'
import type { Diagnosis } from './finding.ts'
import { type Probe, probe } from './probe.ts'
import { diagnoseConnection, diagnoseTls } from './transport.ts'

export interface Examiner {
  readonly host: Host
  readonly security: KafkaTarget['security']
  readonly timeoutMs: number
}

/** Its client id keeps the errors that the doctor provokes off the cluster's list of problems. */
export const doctorClient = (address: Address, { host, security, timeoutMs }: Examiner): WireClient =>
  new WireClient(host, { bootstrap: [address], security, timeoutMs, clientId: PROBE_MARK })

export type Examined =
  | { readonly metadata: ResponseOf<'Metadata'>; readonly diagnosis: null }
  | { readonly metadata: null; readonly diagnosis: Diagnosis }

export async function examine(address: Address, examiner: Examiner): Promise<Examined> {
  const { security, timeoutMs } = examiner
  const client = doctorClient(address, examiner)
  try {
    return { metadata: await client.send('Metadata', { topics: [], allowAutoTopicCreation: false }), diagnosis: null }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    const found = await probe(address, security.tls, timeoutMs)
    const diagnosis =
      diagnoseConnection(address, found) ??
      diagnoseListener(address, found, examiner) ??
      (await diagnoseLogin(address, error, examiner))
    return { metadata: null, diagnosis: diagnosis ?? unexplained(error) }
  } finally {
    client.close()
  }
}

export function unexplained({ message }: ClientError): Diagnosis {
  return { cause: 'unexplained', message, remedy: "Try again, and look in the broker's log for the reason." }
}

function diagnoseListener(address: Address, { tls, protocol }: Probe, examiner: Examiner): Diagnosis | null {
  const own = examiner.security.tls
  const where = formatAddress(address)
  if (protocol === 'http') {
    return {
      cause: 'http-port',
      message: `${where} speaks ${tls === null ? 'HTTP' : 'HTTPS'}, and not the Kafka protocol`,
      remedy:
        "Give --bootstrap the broker's Kafka listener, usually port 9092. The REST API's URL belongs in --service.",
    }
  }
  if (protocol === 'other') {
    return {
      cause: 'wrong-protocol',
      message: `what listens at ${where} is not a Kafka listener`,
      remedy: 'Use the port that the property listeners of the broker names, usually 9092.',
    }
  }
  if (tls !== null && own === undefined) {
    const authority = tls.verifyError === null ? '' : ", or rather -X ca=FILE with the authority's certificate"
    return {
      cause: 'tls-required',
      message: 'the listener uses TLS, but this client connects without it',
      remedy: `Add -X tls=true${authority}. In a properties file, set security.protocol to SSL or SASL_SSL.`,
    }
  }
  if (tls === null && own !== undefined && protocol === 'kafka') {
    return {
      cause: 'tls-not-used',
      message: 'this client connects with TLS, but the listener does not use it',
      remedy: "Use the port of the broker's TLS listener, or connect unencrypted with -X tls=false.",
    }
  }
  const ofTls = tls === null ? null : diagnoseTls(address, tls, protocol === 'closed', own)
  if (ofTls !== null || protocol === 'kafka') return ofTls
  return {
    cause: 'no-response',
    message: `${where} accepts connections, but ${protocol === 'closed' ? 'closes them' : 'does not respond'}`,
    remedy:
      'A proxy or a published container port may have no broker behind it. Otherwise the broker is starting, ' +
      'overloaded or at its limit of connections (max.connections, max.connections.per.ip, ulimit -n); see its log.' +
      (protocol === 'silent' ? ' A wrong MTU on the way has the same effect.' : ''),
  }
}

async function diagnoseLogin(address: Address, error: ClientError, examiner: Examiner): Promise<Diagnosis | null> {
  if (error.kind === 'unsupported') {
    return {
      cause: 'controller-listener',
      message: `${formatAddress(address)} serves no clients; it seems to be a controller's listener`,
      remedy: 'Use a listener that controller.listener.names does not name.',
    }
  }
  const own = examiner.security.sasl?.mechanism
  const enabled = await enabledMechanisms(address, examiner)
  if (enabled === null || (enabled.length === 0 && own === undefined)) return null
  if (enabled.length === 0) {
    return {
      cause: 'sasl-not-used',
      message: `this client logs in by ${own}, but the listener does not use SASL`,
      remedy: "Use the port of the broker's SASL listener, or remove the setting mechanism.",
    }
  }
  const usable = enabled.find(mechanismNamed)
  const secret = usable === 'OAUTHBEARER' ? 'set MILENA_OAUTH_TOKEN' : '-X user=NAME, and set MILENA_PASSWORD'
  const noneUsable = `Enable one of ${STANDARD_MECHANISMS.join(', ')} in sasl.enabled.mechanisms of the broker.`
  if (own === undefined) {
    return {
      cause: 'sasl-required',
      message: `the listener requires a SASL login by ${enabled.join(' or ')}, and none is set`,
      remedy: usable === undefined ? noneUsable : `Add -X mechanism=${usable} ${secret}.`,
    }
  }
  if (!enabled.includes(own)) {
    return {
      cause: 'wrong-mechanism',
      message: `the listener does not accept ${own}, only ${enabled.join(', ')}`,
      remedy: usable === undefined ? noneUsable : `Use -X mechanism=${usable}.`,
    }
  }
  if (error.kind !== 'authentication') return null
  const scram = own.startsWith('SCRAM') ? `, and that the user has a credential for ${own} in particular` : ''
  return {
    cause: 'wrong-credentials',
    message: `the login by ${own} is refused: ${error.cause instanceof Error ? error.cause.message : error.message}`,
    remedy:
      own === 'OAUTHBEARER'
        ? 'Check that the token has not expired, and that the broker expects its issuer and audience.'
        : `Check the user name and the password${scram}. The broker does not say which is wrong.`,
  }
}

/** A listener names its mechanisms when it is asked for an unknown one. Empty: it has no SASL. null: no response. */
async function enabledMechanisms(address: Address, examiner: Examiner) {
  const client = doctorClient(address, { ...examiner, security: { ...examiner.security, sasl: undefined } })
  try {
    const { errorCode, mechanisms } = await client.send('SaslHandshake', { mechanism: 'MILENA-DOCTOR' })
    return errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM ? mechanisms : []
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    return null
  } finally {
    client.close()
  }
}
