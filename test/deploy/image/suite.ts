// What the suites of run.ts are given, and the clients that they use on the host.

import assert from 'node:assert/strict'
import type { PrivateNetwork } from '../../clients/cluster/network.ts'
import { type Report, run } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import type { Project, ProjectOptions } from '../compose.ts'
import type { Image } from '../image.ts'

export interface Context {
  readonly report: Report
  readonly image: Image
  /** For temporary files. */
  readonly directory: string
  readonly network: PrivateNetwork
  /** The project is taken down when the suite ends. */
  createProject(options: ProjectOptions): Promise<Project>
}

/** `settings` are librdkafka's, as NAME=VALUE. */
export function kcat(bootstrap: string, settings: readonly string[], words: readonly string[], options = {}) {
  const all = ['broker.address.family=v4', 'log_level=0', ...settings].flatMap((setting) => ['-X', setting])
  return run('kcat', ['-q', '-b', bootstrap, ...all, ...words], { timeoutMs: 120_000, ...options })
}

export async function produce(bootstrap: string, value: string, settings: readonly string[] = []): Promise<void> {
  await kcat(bootstrap, ['enable.idempotence=true', ...settings], ['-P', '-t', 'letters'], { input: `${value}\n` })
}

export async function expectRecords(bootstrap: string, values: readonly string[], settings: readonly string[] = []) {
  await retried(async () => {
    assert.deepEqual((await kcat(bootstrap, settings, ['-C', '-e', '-t', 'letters'])).split('\n'), values)
  })
}

/** Over TLS and with SCRAM-SHA-512, the user ada is served with the password first-secret, and with no other. */
export async function expectScramLogin(bootstrap: string, authorityFile: string): Promise<void> {
  const settings = (password: string) => [
    ...['security.protocol=SASL_SSL', `ssl.ca.location=${authorityFile}`],
    ...['sasl.mechanism=SCRAM-SHA-512', 'sasl.username=ada', `sasl.password=${password}`],
  ]
  await produce(bootstrap, 'secured', settings('first-secret'))
  await Promise.all([
    expectRecords(bootstrap, ['secured'], settings('first-secret')),
    kcat(bootstrap, settings('another'), ['-L', '-m', '1'], { exitCode: 1 }),
  ])
}

/** The status of a login to the REST API. */
export async function logIn(port: number, password: string): Promise<number> {
  const user = { name: 'admin', password, domain: { name: 'Default' } }
  const response = await fetch(`http://127.0.0.1:${port}/v3/auth/tokens`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ auth: { identity: { methods: ['password'], password: { user } } } }),
  })
  await response.arrayBuffer()
  return response.status
}
