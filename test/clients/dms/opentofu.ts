// OpenTofu with the Kafka provider: the example of docs/guides/cloud-clients.md, as printed, against an instance.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../cache.ts'
import { expect, type Report, run } from '../harness.ts'
import type { Session } from './session.ts'

const TOFU_VERSION = '1.11.5'
export const PROVIDER = 'github.com/Mongey/terraform-provider-kafka'
const INSTALL_LIMIT_MS = 600_000
const ROOT_PASSWORD = 'Secret-pass-1'
const MANUAL = join(import.meta.dirname, '..', '..', '..', 'docs/guides/cloud-clients.md')

/** Without optimisation the build is shorter. The standard library keeps its flags, and so its place in Go's cache. */
const BUILD_FLAGS = [
  ...['github.com', 'google.golang.org'].map((host) => `-gcflags=${host}/...=-N -l -dwarf=false`),
  '-ldflags=-s -w',
]

/** With parallel operations, the provider's Kafka client sometimes sends a request before it has connected. */
const TOFU_FLAGS = ['-no-color', '-input=false', '-parallelism=1']

export async function installTofu(): Promise<string> {
  const prefix = join(cacheDir(), `opentofu-${TOFU_VERSION}`)
  const program = join(prefix, 'bin', 'tofu')
  const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', `opentofu=${TOFU_VERSION}`]
  if (!existsSync(program)) await run('micromamba', install, { timeoutMs: INSTALL_LIMIT_MS })
  return program
}

/** Resolves to a settings file that names the built provider, so that OpenTofu needs no `init` and no registry. */
async function installProvider(directory: string): Promise<string> {
  const build = ['build', ...BUILD_FLAGS, '-o', join(directory, 'terraform-provider-kafka'), PROVIDER]
  await run('go', build, { cwd: join(import.meta.dirname, 'kafka-provider'), timeoutMs: INSTALL_LIMIT_MS })
  const settings = join(directory, 'settings.tfrc')
  writeFileSync(settings, `provider_installation {\n  dev_overrides {\n    "Mongey/kafka" = "${directory}"\n  }\n}\n`)
  return settings
}

export async function checkOpenTofu(report: Report, session: Session, directory: string): Promise<void> {
  const [program, settings] = await Promise.all([installTofu(), installProvider(directory)])
  const order = { name: 'opentofu', access_user: 'root', password: ROOT_PASSWORD }
  const { path, bootstrap, authority } = await session.createInstance(order)
  const example = /^```hcl\n(.*?)^```$/ms.exec(readFileSync(MANUAL, 'utf8'))![1]!
  writeFileSync(join(directory, 'main.tf'), example)
  writeFileSync(join(directory, 'ca.pem'), authority)

  const environment = [
    `HOME=${directory}`,
    `TF_CLI_CONFIG_FILE=${settings}`,
    `TF_VAR_bootstrap=${bootstrap}`,
    `TF_VAR_root_password=${ROOT_PASSWORD}`,
    'TF_VAR_shop_password=Secret-pass-2',
  ]
  const tofu = (...args: string[]) =>
    run('env', ['-i', ...environment, program, ...args, ...TOFU_FLAGS], { cwd: directory })
  const planIsEmpty = async () => expect(await tofu('plan', '-detailed-exitcode'), /No changes/)
  const read = (route: string) => session.call('GET', path + route, undefined, 'v2')
  const columns = (rows: Record<string, unknown>[], ...names: string[]) =>
    rows.map((row) => names.map((name) => row[name]))
  const topics = async () => columns((await read('/topics')).topics, 'name', 'partition', 'retention_time')
  const users = async () => columns((await read('/users')).users, 'user_name').flat()
  const quotas = async () => columns((await read('/kafka-user-client-quota')).quotas, 'user', 'producer_byte_rate')

  await report.check('applies a topic, a SCRAM user, ACLs and a quota', async () => {
    expect(await tofu('apply', '-auto-approve'), /5 added, 0 changed, 0 destroyed/)
    assert.deepEqual(await topics(), [['orders', 6, 168]])
    assert.deepEqual((await users()).toSorted(), ['root', 'shop'])
    assert.deepEqual(await quotas(), [['shop', 1_000_000]])
    const { policies } = await read('/topics/orders/accesspolicy')
    assert.deepEqual(columns(policies, 'user_name', 'access_policy'), [['shop', 'all']])
  })
  await report.check('the next plan is empty', planIsEmpty)
  await report.check('changes the topic in place, and the next plan is empty', async () => {
    const changed = example.replace(/(partitions += )6/, '$18').replace('604800000', '86400000')
    writeFileSync(join(directory, 'main.tf'), changed)
    expect(await tofu('apply', '-auto-approve'), /0 added, 1 changed, 0 destroyed/)
    assert.deepEqual(await topics(), [['orders', 8, 24]])
    await planIsEmpty()
  })
  await report.check('destroys everything', async () => {
    expect(await tofu('destroy', '-auto-approve'), /5 destroyed/)
    assert.deepEqual([await topics(), await users(), await quotas()], [[], ['root'], []])
  })
  await session.call('DELETE', path)
}
