// gophertelekomcloud's own acceptance tests, built unchanged from the module that otc/go.mod pins.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Report, run } from '../harness.ts'
import { ADMIN_PASSWORD, type Session } from './session.ts'

const PACKAGES = 'github.com/opentelekomcloud/gophertelekomcloud/acceptance/openstack'
const LIMIT_MS = 600_000

/** The tests of users skip themselves unconditionally. The other KMS tests need grants and `encrypt-data`. */
const SUITES = [
  { name: 'dms/v1', pattern: '.', results: ['PASS: TestDmsList', 'PASS: TestDmsLifeCycle'] },
  {
    name: 'dms/v2',
    pattern: '.',
    results: ['PASS: TestDmsList', 'PASS: TestDmsLifeCycle', 'SKIP: TestUsersList', 'SKIP: TestUsersLifecycle'],
  },
  { name: 'kms/v1', pattern: '^TestKmsKeysLifecycle$', results: ['PASS: TestKmsKeysLifecycle'] },
]

export const ACCEPTANCE_PACKAGES = SUITES.map(({ name }) => `${PACKAGES}/${name}`)

export async function checkAcceptance(report: Report, session: Session, directory: string): Promise<void> {
  // Nothing is inherited: the SDK also takes credentials from AWS_ variables and from the home directory.
  const environment = [
    `HOME=${directory}`,
    `OS_AUTH_URL=${session.url}/v3`,
    'OS_REGION_NAME=eu-de',
    'OS_DOMAIN_NAME=default',
    'OS_PROJECT_NAME=default',
    'OS_USERNAME=admin',
    `OS_PASSWORD=${ADMIN_PASSWORD}`,
    'OS_VPC_ID=any-vpc',
    'OS_NETWORK_ID=any-subnet',
    'OS_KMS_ID=acceptance',
  ]
  const running: Promise<boolean>[] = []
  for (const { name, pattern, results } of SUITES) {
    const program = join(directory, `${name.replace('/', '-')}.test`)
    const build = ['test', '-c', '-vet=off', '-o', program, `${PACKAGES}/${name}`]
    await run('go', build, { cwd: join(import.meta.dirname, 'otc'), timeoutMs: LIMIT_MS })
    const test = async () => {
      const command = ['-i', ...environment, program, '-test.v', `-test.run=${pattern}`]
      const output = await run('env', command, { cwd: directory, timeoutMs: LIMIT_MS })
      assert.deepEqual(output.match(/(?<=^--- )\w+: \w+/gm), results)
    }
    running.push(report.check(`${name}: ${results.join(', ')}`, test))
  }
  await Promise.all(running)
}
