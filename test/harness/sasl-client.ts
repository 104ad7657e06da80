// SASL for tests of simulated brokers: the properties of a listener, and a client's login.

// A simulation does not wait for a module to load, so the one that a broker imports on demand is loaded here.
import '../../broker/security/sasl/sasl.ts'
import { plainClient } from '../../client/connection/sasl/client.ts'
import type { SaslClient } from '../../client/connection/sasl-login.ts'
import type { Client } from './broker.ts'

export const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
export const SCRAM_MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule required'

export const passwordOf = (user: string): string => `${user}-secret`

/**
 * Makes the listener with the name PLAINTEXT, which the test harnesses connect to, ask for SASL/PLAIN. Brokers log in
 * to each other as the first user.
 */
export function plainListener(...users: [string, ...string[]]): Record<string, string> {
  const own = `username="${users[0]}" password="${passwordOf(users[0])}"`
  const accounts = users.map((user) => `user_${user}="${passwordOf(user)}"`).join(' ')
  return {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} ${own} ${accounts};`,
  }
}

/** Resolves to the last SaslAuthenticate response, which has an error if the login was refused. */
export async function authenticate(client: Client, sasl: SaslClient, version = 2) {
  const { errorCode } = await client.request('SaslHandshake', 1, { mechanism: sasl.mechanism })
  if (errorCode !== 0) throw new Error(`SaslHandshake failed with error ${errorCode}`)
  const exchange = sasl.begin()
  let step = await exchange.next('')
  for (;;) {
    const response = await client.request('SaslAuthenticate', version, { authBytes: Buffer.from(step.value ?? '') })
    if (response.errorCode !== 0) return response
    step = await exchange.next(Buffer.from(response.authBytes).toString())
    if (step.done) return response
  }
}

/** Logs in by PLAIN, or throws. */
export async function logIn(client: Client, user: string, password = passwordOf(user)): Promise<Client> {
  const { errorCode, errorMessage } = await authenticate(client, plainClient({ user, password }))
  if (errorCode !== 0) throw new Error(`${user} cannot log in: ${errorMessage}`)
  return client
}
