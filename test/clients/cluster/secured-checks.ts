// Checks of the cluster that the deployment guide sets up, whether it runs on servers or from the directory itself.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { retried } from '../../harness/until.ts'
import { expect } from '../harness.ts'
import { mq, type Operator } from './operator.ts'

const kcat = (user: string, password: string) =>
  `kcat -b ${mq(2)}:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=prod/admin/ca.pem ` +
  `-X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=${user} -X sasl.password=${password}`
const ADMIN_KCAT = kcat('admin', '$(cat prod/admin/password)')

/** It needs the user of the guide's sixth step. */
export async function checkAudit({ cwd, bash }: Operator): Promise<void> {
  const produce = `echo hello | ${kcat('alice', 'alice-secret')} -P -t payments`
  await retried(async () => expect(await bash(produce, 1), /Topic authorization failed/))
  await retried(() =>
    bash(`${ADMIN_KCAT} -C -e -q -t __milena_audit > audit.jsonl; grep '"denial".*"payments"' audit.jsonl`),
  )
  assert.doesNotMatch(readFileSync(join(cwd, 'audit.jsonl'), 'utf8'), /alice-secret/)
  expect(
    await bash('milena audit verify audit.jsonl'),
    /^node \d, chain \S+: records 0 to \d+/m,
    /^\d+ records, intact$/m,
  )
  expect(await bash('sed s/payments/other/ audit.jsonl | milena audit verify', 1), /does not match its hash/)
  expect(await bash('milena audit verify absent', 2), /cannot read absent/)
}

export const NOT_MOUNTED = /is not formatted, though this node has used it before: mount its disk/
