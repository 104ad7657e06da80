// The broker that the browser tests share: the built command in a process of its own, on free ports.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WireClient } from '../../client/connection/wire-client.ts'
import { realHost } from '../../host/real/host.ts'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import { BRISK_METRICS, logIn, serviceProperties } from '../clients/dms/session.ts'
import { MilenaProcess } from '../harness/milena-process.ts'

export const USER_PASSWORD = 'User-password-1'

/** ACLs are enforced, but only on resources that have one. */
const PROPERTIES = [
  'listeners=PLAINTEXT://127.0.0.1:0',
  ...serviceProperties('127.0.0.1:0'),
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin;User:ANONYMOUS',
  'allow.everyone.if.no.acl.found=true',
  BRISK_METRICS,
  'group.initial.rebalance.delay.ms=0',
  'offsets.topic.num.partitions=2',
  'share.coordinator.state.topic.num.partitions=2',
]

export type TestBroker = Awaited<ReturnType<typeof startBroker>>

export async function startBroker(more: readonly string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), 'milena-console-'))
  const command = milenaCommand(join(import.meta.dirname, '..', '..'))
  const data = join(directory, 'data')
  const firstPort = await reservePorts(2)
  const properties = [...PROPERTIES, ...more, `milena.instances.ports=${firstPort}-${firstPort + 1}`]
  const child = new MilenaProcess(['serve', '--data', data, ...properties], { command })
  process.on('exit', () => {
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })

  const { port } = await child.ready()
  const address = (await child.printed(/the console .*http:\/\/([\d.:]+)/))[1]!
  const admin = await logIn(address)
  const kafka = new WireClient(realHost(), { bootstrap: [{ host: '127.0.0.1', port }] })

  /** Calls the REST API as admin; `{project}` in the path is the default project. Rejects unless the status is 2xx. */
  async function rest(method: string, path: string, body?: unknown) {
    const response = await fetch(admin.url + path.replace('{project}', admin.projectId), {
      method,
      headers: { 'X-Auth-Token': admin.token, 'Content-Type': 'application/json' },
      body: body === undefined ? null : JSON.stringify(body),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`)
    return JSON.parse(text || 'null')
  }

  return {
    url: admin.url,
    bootstrap: `127.0.0.1:${port}`,
    instancesPath: `${data}-instances`,
    /** With helpers that create queues and groups. */
    admin,
    /** A super user's client, for client/admin/ and client/records/. */
    kafka,
    rest,
    log: () => child.output,

    /** With USER_PASSWORD, and the role on the domain or in the default project. Resolves to the user's id. */
    async createUser(name: string, role: string, scope: 'domain' | 'project'): Promise<string> {
      const { user } = await rest('POST', '/v3/users', { user: { name, password: USER_PASSWORD } })
      const target = scope === 'domain' ? 'domains/default' : 'projects/{project}'
      await rest('PUT', `/v3/${target}/users/${user.id}/roles/${role}`)
      return user.id
    },

    async stop(): Promise<void> {
      kafka.close()
      await child.stop('SIGKILL')
    },
  }
}
