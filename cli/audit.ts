// milena audit verify: checks the hash chains of audit records that a consumer has written to a file or a pipe.

import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { type AuditReport, verifyAuditLog } from '../broker/audit/verify.ts'
import { type AuditCommand, UsageError } from './arguments.ts'

/** Resolves to the exit code: 0 if there are records and all are intact, otherwise 1. */
export async function verifyAudit({ file }: AuditCommand): Promise<number> {
  const { isIntact, recordCount, chains, problems } = await readAndVerify(file)
  const lines = chains.map(({ node, chain, firstSequence, lastSequence, lastHash }) => {
    return `node ${node}, chain ${chain}: records ${firstSequence} to ${lastSequence}, last hash ${lastHash}`
  })
  const verdict = recordCount === 0 ? 'no audit records were read' : `${recordCount} records, intact`
  process.stdout.write([...lines, ...problems, isIntact ? verdict : 'NOT intact', ''].join('\n'))
  return isIntact && recordCount > 0 ? 0 : 1
}

async function readAndVerify(file: string | null): Promise<AuditReport> {
  const input = file === null ? process.stdin : createReadStream(file)
  try {
    return await verifyAuditLog(createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY }))
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new UsageError(`cannot read ${file ?? 'the standard input'}: ${error.message}`)
  }
}
