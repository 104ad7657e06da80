// Runs the commands of docs/guides/deploy.md as they are printed, on three machines in a private network. The programs
// run from the directory of `milena init --local`, so the steps that install them are left to test/deploy/servers.
// Needs root, iproute2, etcd, promtool, curl and kcat.
//
//   node --conditions=milena-source test/clients/secured-cluster.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { READY_LINE } from '../harness/milena-process.ts'
import { isInsidePrivateNetwork, type Machine, PrivateNetwork, rerunInPrivateNetwork } from './cluster/network.ts'
import { createOperator, HOSTS, stepTitle } from './cluster/operator.ts'
import { checkAudit, NOT_MOUNTED } from './cluster/secured-checks.ts'
import { Server } from './cluster/servers.ts'
import { expect, Report, run } from './harness.ts'

if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())

const scratch = mkdtempSync(join(tmpdir(), 'milena-secured-cluster-'))
// The doctor would warn of a disk that other tests keep busy.
await run('mount', ['-t', 'tmpfs', 'tmpfs', scratch])
const network = await PrivateNetwork.create()
const machines: Machine[] = []
for (const _ of HOSTS) machines.push(await network.addMachine())
const hosts = machines.map(({ address }, at) => `${address} ${HOSTS[at]}\n`)
writeFileSync(join(scratch, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`)
await run('mount', ['--bind', join(scratch, 'hosts'), '/etc/hosts'])

const operator = createOperator(scratch)
const { cwd, bash, follow } = operator
const report = new Report('secured-cluster')

const nodes = machines.map((machine, at) => {
  const name = `node-${at + 1}`
  const command = [...operator.milena, 'serve', '--config', join(cwd, 'prod', name, 'server.properties')]
  return new Server({ name, root: scratch, machine, command, readyLine: READY_LINE })
})

async function start(): Promise<void> {
  await follow('deploy.md', stepTitle(2), (script) => script.replace('milena init prod', '$& --local'))
  await follow(
    'deploy.md',
    stepTitle(3),
    (script) => `mkdir bucket\n${script.replace(/https:.*/, 'file://$PWD/bucket')}`,
  )
  await Promise.all(nodes.map((node) => node.start()))
}

async function checkControllerListener(): Promise<void> {
  const ask = `milena configs describe --broker 1 --bootstrap-controller ${HOSTS[0]}:9094 -X ca=prod/admin/ca.pem`
  await bash(`${ask} -X cert=prod/node-2/node.pem -X key=prod/node-2/node.pem`)
  expect(await bash(`! ${ask}`), /certificate/)
}

async function checkUnmountedDisk(): Promise<void> {
  await nodes[2]!.kill('SIGTERM')
  await bash('mv prod/data/node-3 unmounted')
  expect(await bash('milena serve --config prod/node-3/server.properties', 2), NOT_MOUNTED)
  assert.equal(await bash('ls prod/data | grep node'), 'node-1\nnode-2')
}

const followStep = (number: number) =>
  report.check(`as printed: ${stepTitle(number)}`, async () => void (await follow('deploy.md', stepTitle(number))))

if (await report.check('three voters start with the files of milena init', start)) {
  await report.check("the controller listener needs a node's certificate", checkControllerListener)
  if ((await followStep(5)) && (await followStep(6)) && (await followStep(7))) {
    await report.check('a denial is recorded in the audit log, and a changed record is found', () =>
      checkAudit(operator),
    )
  }
  await report.check('a node whose disk is not mounted does not start', checkUnmountedDisk)
}

await Promise.all(nodes.map((node) => node.kill()))
if (report.failed > 0) process.stdout.write(`${await bash(`tail '${scratch}'/*.log || true`)}\n`)
await run('umount', ['--lazy', '/etc/hosts', scratch])
rmdirSync(scratch)
process.stdout.write(`secured-cluster: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
