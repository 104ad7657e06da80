// milena doctor against a broker of its own, which has a listener for each way in which a connection can go wrong.

import assert from 'node:assert/strict'
import { Authority, EXPIRED, pemProperties } from '../../harness/certificates.ts'
import { freePorts, startBroker } from '../brokers.ts'
import { expect } from '../harness.ts'
import type { CliSuite } from './cli.ts'

const PROTOCOLS = {
  PLAIN: 'PLAINTEXT',
  MISADVERTISED: 'PLAINTEXT',
  MISNAMED: 'PLAINTEXT',
  UNADVERTISED: 'PLAINTEXT',
  TLS: 'SSL',
  EXPIRED: 'SSL',
  OTHERNAME: 'SSL',
  MUTUAL: 'SSL',
  LOGIN: 'SASL_SSL',
  CONTROLLER: 'PLAINTEXT',
}
/** The empty label makes the resolver fail without asking a name server. */
const UNKNOWN_HOST = 'no..such.invalid'

interface Findings {
  readonly findings: readonly { subject: string; status: string; cause?: string; message: string; cure?: string }[]
}

export const suite: CliSuite = async (cli, report) => {
  const names = [...Object.keys(PROTOCOLS), 'HTTP', 'UNUSED']
  const ports = await freePorts(names.length)
  const at = (name: string) => `127.0.0.1:${ports[names.indexOf(name)]}`
  const authority = new Authority()
  const advertised: Record<string, string> = { MISADVERTISED: at('UNUSED'), MISNAMED: `${UNKNOWN_HOST}:9092` }
  const listeners = Object.keys(PROTOCOLS)
  const properties = {
    listeners: listeners.map((name) => `${name}://${at(name)}`).join(),
    'advertised.listeners': listeners
      .filter((name) => name !== 'UNADVERTISED')
      .map((name) => `${name}://${advertised[name] ?? at(name)}`)
      .join(),
    'listener.security.protocol.map': Object.entries(PROTOCOLS).map((pair) => pair.join(':')),
    'inter.broker.listener.name': 'PLAIN',
    'milena.http.listeners': `http://${at('HTTP')}`,
    ...pemProperties(authority.issue('CN=broker')),
    ...pemProperties(authority.issue('CN=broker', { validity: EXPIRED }), 'listener.name.expired.'),
    ...pemProperties(authority.issue('CN=broker', { hosts: ['kafka.example'] }), 'listener.name.othername.'),
    'listener.name.mutual.ssl.client.auth': 'required',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'milena.scram.bootstrap.users': 'SCRAM-SHA-512=[name=ada,password=ada-secret]',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:CN=alice',
  }
  cli.writeFile('ca.pem', authority.certificate)
  for (const [name, issuer] of Object.entries({ alice: authority, stranger: new Authority('CN=Other') })) {
    const { key, chain } = issuer.issue(`CN=${name}`)
    cli.writeFile(`${name}.pem`, chain)
    cli.writeFile(`${name}.key`, key)
  }

  const env = { MILENA_SERVICE: undefined, MILENA_PASSWORD: 'ada-secret' }
  const doctor = async (words: string, exitCode: number, password = env.MILENA_PASSWORD) => {
    const options = { env: { ...env, MILENA_PASSWORD: password }, exitCode }
    const { findings } = await cli.json<Findings>(`doctor --timeout 60s -b ${words}`, options)
    // The cluster's own list always has the expired certificate.
    return findings.filter((one) => one.status !== 'ok' && !('problem' in one))
  }
  const trust = '-X ca=ca.pem'
  const login = `${trust} -X user=ada -X mechanism=SCRAM-SHA-512`
  const cases: [cause: string, words: string, exitCode: number, text: RegExp, password?: string][] = [
    ['nothing-listening', at('UNUSED'), 3, /Start the broker/],
    ['unknown-host', `${UNKNOWN_HOST}:9092`, 3, /does not resolve/],
    ['advertised-address', at('MISADVERTISED'), 3, /broker 1 .*nothing listens.*advertised\.listeners/],
    ['advertised-address', at('MISNAMED'), 3, /broker 1 .*does not resolve.*advertised\.listeners/],
    ['advertised-address', at('UNADVERTISED'), 3, /no broker advertises.*advertised\.listeners/],
    ['http-port', at('HTTP'), 3, /--service/],
    ['controller-listener', at('CONTROLLER'), 3, /controller\.listener\.names/],
    ['tls-not-used', `${at('PLAIN')} ${trust}`, 3, /tls=false/],
    ['tls-required', at('TLS'), 3, /tls=true/],
    ['certificate-untrusted', `${at('TLS')} -X tls=true`, 3, /CN=Test authority.*ca=FILE/],
    ['certificate-expired', `${at('EXPIRED')} ${trust}`, 3, /to 2001-01-01/],
    ['certificate-name', `${at('OTHERNAME')} ${trust}`, 3, /DNS:kafka\.example, and not for 127\.0\.0\.1/],
    ['client-certificate-missing', `${at('MUTUAL')} ${trust}`, 4, /cert=FILE/],
    ['client-certificate-refused', `${at('MUTUAL')} ${trust} -X cert=stranger.pem -X key=stranger.key`, 4, /CN=Other/],
    ['sasl-required', `${at('LOGIN')} ${trust}`, 4, /mechanism=SCRAM-SHA-512/],
    ['sasl-not-used', `${at('TLS')} ${login}`, 4, /remove the setting mechanism/],
    ['wrong-mechanism', `${at('LOGIN')} ${login} -X mechanism=plain`, 4, /only SCRAM-SHA-512/],
    ['wrong-credentials', `${at('LOGIN')} ${login}`, 4, /password/, 'wrong'],
    ['wrong-protocol', `${at('PLAIN')} --service ${at('PLAIN')}`, 3, /is a Kafka listener/],
  ]

  const settings = Object.entries(properties).map(([key, value]) => `${key}=${value}`)
  const broker = await startBroker('milena', settings)
  try {
    for (const [cause, words, exitCode, text, password] of cases) {
      await report.check(`names the cause ${cause}`, async () => {
        const found = await doctor(words, exitCode, password)
        assert.deepEqual(
          found.map((one) => one.cause),
          [cause],
          JSON.stringify(found),
        )
        expect(`${found[0]!.subject} ${found[0]!.message} ${found[0]!.cure}`, text)
      })
    }
    await report.check('accepts a client certificate that is right, and adds the problems of the cluster', async () => {
      const words = `-b ${at('MUTUAL')} ${trust} -X cert=alice.pem -X key=alice.key`
      const { stdout } = await cli.run(`doctor ${words}`, { env, exitCode: 1 })
      expect(stdout, /^ok +broker 1: advertises/m, /User:CN=alice/, /have expired: broker 1/, /Found 1 problem/)
      const listed = await cli.run(`problems ${words}`, { env, exitCode: 1 })
      expect(listed.stdout, /^CRITICAL certificate_expired: .*\n +since \S+ +broker 1 \(EXPIRED, .*\n +Remedy: /)
    })
    await report.check('names missing ACLs, and its remedy works', async () => {
      await cli.run(`topics create orders -b ${at('PLAIN')}`)
      const words = `${at('LOGIN')} ${login} --topic orders --group billing`
      const problems = (await doctor(words, 4)).filter(({ status }) => status === 'problem')
      assert.deepEqual(
        problems.map(({ subject, cause }) => `${subject}: ${cause}`),
        ['topic orders: missing-acl', 'group billing: missing-acl'],
      )
      const remedies = problems.map(({ cure }) => /milena acls .*/.exec(cure ?? '')?.[0])
      await cli.shell(remedies.join(' && '), { env: { MILENA_BOOTSTRAP: at('PLAIN') } })
      assert.deepEqual(await doctor(words, 0), [])
      const listed = await cli.json(`problems -b ${at('LOGIN')} ${login}`, { env })
      assert.deepEqual(listed, { cluster_shown: false, problems: [] })
    })
    await report.check("a Kafka client's properties file logs in, and a failed login points to doctor", async () => {
      const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
      const lines = [
        `bootstrap.servers=${at('LOGIN')}`,
        'security.protocol=SASL_SSL',
        'ssl.truststore.location=ca.pem',
        'sasl.mechanism=SCRAM-SHA-512',
        `sasl.jaas.config=${module} required \\\r\n  username="ada" password="ada-secret";`,
      ]
      const words = ['topics', 'list', '--command-config', cli.writeFile('client.properties', lines.join('\r\n'))]
      expect((await cli.run(words, { env: { MILENA_BOOTSTRAP: undefined } })).stdout, /orders/)
      const wrong = { MILENA_BOOTSTRAP: undefined, MILENA_USER: 'ada', MILENA_PASSWORD: 'wrong' }
      expect((await cli.run(words, { env: wrong, exitCode: 4 })).stderr, /milena doctor/)
    })
  } finally {
    await broker.dispose(false)
  }
}
