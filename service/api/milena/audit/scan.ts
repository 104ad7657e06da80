// One bounded scan of the audit trail on behalf of a request.

import type { Requester } from '../../../../broker/api/service-port.ts'
import { isTrailMissing, type Scan, type ScanOptions, scanAudit } from '../../../../client/audit/trail.ts'
import type { AdminContext } from '../context.ts'

const EMPTY: Scan = { events: [], repetitions: new Map(), next: null, remaining: 0n, endOffset: 0n }

/** The trail is empty until a node has written its first record. */
export async function scan({ localClient }: AdminContext, reader: Requester, options: ScanOptions): Promise<Scan> {
  const kafka = localClient.as(reader)
  try {
    return await scanAudit(kafka, options)
  } catch (error) {
    if (isTrailMissing(error)) return EMPTY
    throw error
  }
}
