// Runs the commands at the top of docs/guides/security.md as they are printed, but on free ports. Needs openssl, kcat
// and Java.
//
//   node --conditions=milena-source test/clients/secured-cluster.ts

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { milenaCommand } from './built.ts'
import { Child, expect, Report, run, until } from './harness.ts'
import { KafkaTools } from './java/kafka.ts'

const LIMIT_MS = 300_000
const checkout = join(import.meta.dirname, '..', '..')
const cwd = mkdtempSync(join(tmpdir(), 'milena-secured-'))
const bin = mkdtempSync(join(tmpdir(), 'milena-secured-bin-'))
const report = new Report('secured-cluster')

const tools = await KafkaTools.resolve()
const commands = {
  milena: [process.execPath, ...milenaCommand(checkout)],
  'kafka-acls': tools.commandLine('kafka-acls'),
}
for (const [name, words] of Object.entries(commands)) {
  writeFileSync(join(bin, name), `#!/bin/sh\nexec ${words.map((word) => `'${word}'`).join(' ')} "$@"\n`, {
    mode: 0o755,
  })
}

const manual = readFileSync(join(checkout, 'docs/guides/security.md'), 'utf8')
const blocks = Array.from(manual.matchAll(/^```sh\n(.*?)\n```/gms), ([, block]) => block)
const setup = blocks.slice(0, -1).join('\n')
const usage = blocks.at(-1) ?? ''
const shell = (script: string) => ['-eo', 'pipefail', '-c', `PATH='${bin}':$PATH\n${script}`]
const port = () => cluster.lines.map((line) => /serves 127\.0\.0\.1:(\d+)\S* \(3 nodes\)/.exec(line)?.[1]).find(Boolean)
const bash = (script: string, exitCode = 0) =>
  run('bash', shell(script.replaceAll(':9092', `:${port()}`)), { cwd, exitCode, timeoutMs: LIMIT_MS })

const kcat = (user: string, password: string) =>
  'kcat -b 127.0.0.1:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=cert.pem ' +
  `-X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=${user} -X sasl.password=${password}`
const asAlice = kcat('alice', 'alice-secret')
const adminPassword = `$(grep jaas admin.properties | cut -d '"' -f 4)`
const readAudit = `${kcat('admin', adminPassword)} -C -e -q -t __milena_audit`

// With exec, the signal below reaches the cluster and not the shell.
const cluster = new Child('bash', shell(setup.replace(':9092', ':0').replace(/^milena cluster/m, 'exec $&')), { cwd })
try {
  const isUp = await report.check('the printed files start a cluster', async () => {
    await until('the ready line', () => port() !== undefined || !cluster.running, LIMIT_MS)
    assert.ok(cluster.running, cluster.lines.join('\n'))
  })
  if (isUp) await useCluster()
} finally {
  cluster.kill('SIGINT')
  await cluster.exited()
  for (const directory of [cwd, bin]) rmSync(directory, { recursive: true, force: true })
}
process.stdout.write(`secured-cluster: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1

async function useCluster(): Promise<void> {
  await report.check('the tools add a user and her ACLs, and the audit log is intact', async () => {
    await bash(`sed -i 's/^bootstrap.servers=.*/bootstrap.servers=127.0.0.1:9092/' admin.properties`)
    await bash(`until ${readAudit} | grep node-start; do sleep 0.2; done`)
    await bash(usage)
    const acls = await bash('kafka-acls --bootstrap-server 127.0.0.1:9092 --command-config admin.properties --list')
    expect(acls, /principal=User:alice, host=\*, operation=WRITE/)
    expect(await bash(`${readAudit} | milena audit verify`), /^\d+ records, intact$/m)
  })
  await report.check('she may produce to her topics, and to no others', async () => {
    await bash(`echo hello | ${asAlice} -P -t orders-1`)
    expect(await bash(`echo hello | ${asAlice} -P -t payments`, 1), /Topic authorization failed/)
  })
  await report.check('her denial is recorded, and a changed record is found', async () => {
    await bash(`until ${readAudit} > audit.jsonl && grep '"denial".*"payments"' audit.jsonl; do sleep 0.2; done`)
    assert.doesNotMatch(readFileSync(join(cwd, 'audit.jsonl'), 'utf8'), /alice-secret/)
    expect(await bash('milena audit verify audit.jsonl'), /^node 1, chain \S+: records 0 to \d+/m)
    expect(await bash('sed s/payments/other/ audit.jsonl | milena audit verify', 1), /does not match its hash/)
    expect(await bash('milena audit verify absent', 2), /cannot read absent/)
  })
}
