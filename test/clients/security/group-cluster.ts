// Three voters with an authorizer, whose clients and console trust a real identity provider.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { oauthBearerClient } from '../../../client/connection/sasl/client.ts'
import type { SaslClient } from '../../../client/connection/sasl-login.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { GROUPS_CLAIM, PERMISSION } from '../../../protocol/acl.ts'
import { allow } from '../../broker/security/secured.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { startOpenIdProvider } from '../../harness/openid-provider.ts'
import { reservePorts } from '../brokers.ts'
import { serviceProperties } from '../dms/session.ts'

export const IDS = [1, 2, 3]
export const READS_GROUPS = `${GROUPS_CLAIM}=groups`
/** NODES and CONTROLLER have no logins, and their anonymous user is a super user. */
const PORTS = ['NODES', 'CLIENTS', 'CONTROLLER', 'service', 'registry'] as const
const APPLICATIONS = ['ada', 'ian', 'nora', 'olga', 'brief']

export const allowing = (principal: string, ...what: Parameters<typeof allow>) => ({ ...allow(...what), principal })
export const denying = (...what: Parameters<typeof allowing>) => ({
  ...allowing(...what),
  permissionType: PERMISSION.deny,
})

export async function groupCluster() {
  const host = realHost()
  const directory = mkdtempSync(join(tmpdir(), 'milena-groups-'))
  const firstPorts: number[] = []
  for (const id of IDS) firstPorts[id] = await reservePorts(PORTS.length)
  const portOf = (id: number, name: (typeof PORTS)[number]) => firstPorts[id]! + PORTS.indexOf(name)
  const addressOf = (id: number, name: (typeof PORTS)[number]) => `127.0.0.1:${portOf(id, name)}`
  const provider = await startOpenIdProvider(`http://${addressOf(1, 'service')}`, undefined, APPLICATIONS)
  const processes = new Map<number, MilenaProcess>()
  const admin = new WireClient(host, { bootstrap: IDS.map((id) => ({ host: '127.0.0.1', port: portOf(id, 'NODES') })) })
  const clients: { close(): void }[] = [admin]

  const propertiesOf = (id: number) => [
    `node.id=${id}`,
    'process.roles=broker,controller',
    `controller.quorum.voters=${IDS.map((one) => `${one}@${addressOf(one, 'CONTROLLER')}`)}`,
    `listeners=${PORTS.slice(0, 3).map((name) => `${name}://${addressOf(id, name)}`)}`,
    'listener.security.protocol.map=NODES:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'controller.listener.names=CONTROLLER',
    'inter.broker.listener.name=NODES',
    ...Object.entries({ ...provider.properties, 'sasl.enabled.mechanisms': 'OAUTHBEARER,SCRAM-SHA-512' }).map((pair) =>
      pair.join('='),
    ),
    ...serviceProperties(addressOf(id, 'service')),
    `milena.registry.listeners=http://${addressOf(id, 'registry')}`,
    'milena.service.oidc.roles=staff:admin',
    `authorizer.class.name=${STANDARD_AUTHORIZER}`,
    'super.users=User:ANONYMOUS;User:admin',
    'delegation.token.secret.key=token-secret',
    'milena.audit.enable=true',
    'offsets.topic.num.partitions=1',
    'share.coordinator.state.topic.num.partitions=1',
    'milena.journal.size=0',
  ]

  function connect(id: number, listener: (typeof PORTS)[number], sasl?: SaslClient): PeerClient {
    const client = new PeerClient(host, { host: '127.0.0.1', port: portOf(id, listener) }, 'test', { sasl })
    clients.push(client)
    return client
  }

  /** The application's next token has these groups. */
  function tokenOf(name: string, groups: unknown, claims = {}): Promise<string> {
    provider.accounts.set(name, { preferred_username: name, groups, ...claims })
    return provider.accessToken(name)
  }

  async function rest(id: number, token: string, method: string, path: string, body?: unknown) {
    const headers = { 'X-Auth-Token': token, 'Content-Type': 'application/json' }
    const response = await fetch(`http://${addressOf(id, 'service')}${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    })
    return { status: response.status, headers: response.headers, body: JSON.parse((await response.text()) || 'null') }
  }

  return {
    directory,
    provider,
    admin,
    portOf,
    addressOf,
    connect,
    tokenOf,
    rest,

    /** Replaces the node's process, if it has one. */
    async start(id: number, more: readonly string[], command?: readonly string[]): Promise<void> {
      await processes.get(id)?.stop()
      const words = ['serve', '--data', `node-${id}`, ...propertiesOf(id), ...more]
      processes.set(id, new MilenaProcess(words, { cwd: directory, ...(command && { command }) }))
      await processes.get(id)!.ready()
    },

    async logIn(id: number, name: string, groups: unknown): Promise<PeerClient> {
      const token = await tokenOf(name, groups)
      return connect(
        id,
        'CLIENTS',
        oauthBearerClient(async () => token),
      )
    },

    /** Resolves to the session's token. */
    async signOn(id: number, name: string, groups: unknown): Promise<string> {
      provider.accounts.set(name, { preferred_username: name, groups })
      const begun = await rest(id, '', 'POST', '/v3/auth/oidc/logins')
      if (begun.status >= 300) throw new Error(begun.body.error_msg)
      const callback = await provider.authorize(begun.body.authorization_url, name)
      const { status, headers, body } = await rest(id, '', 'POST', '/v3/auth/oidc/tokens', {
        ticket: begun.body.ticket,
        callback,
      })
      if (status !== 201) throw new Error(body.error_msg)
      return headers.get('X-Subject-Token')!
    },

    /** Resolves once every node has the ACLs. */
    async grant(...creations: ReturnType<typeof allowing>[]): Promise<void> {
      for (const id of IDS) {
        const { results } = await connect(id, 'NODES').send('CreateAcls', { creations })
        const failed = results.find(({ errorCode }) => errorCode !== 0)
        if (failed !== undefined) throw new Error(`an ACL was not created: ${failed.errorMessage}`)
      }
    },

    async stop(): Promise<void> {
      for (const client of clients) client.close()
      await Promise.all([...processes.values()].map((one) => one.stop('SIGKILL')))
      provider.close()
      rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
    },
  }
}

export const creationOf = (name: string) => ({
  topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  timeoutMs: 25_000,
  validateOnly: false,
})

export const createAs = async (client: PeerClient, name: string) =>
  (await client.send('CreateTopics', creationOf(name))).topics[0]!
