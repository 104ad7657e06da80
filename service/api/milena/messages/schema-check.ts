// Holds the records of an import to their topic's schema rule before any is sent, with the broker's own check.

import type { ServicePort } from '../../../../broker/api/service-port.ts'
import type { OutgoingRecord } from '../../../../client/records/record.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { viewOf } from '../../../../protocol/records/batch.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { MAX_DECOMPRESSED_SIZE } from '../../../../protocol/records/layout.ts'
import { acceptProduced } from '../../../../storage/log/append/append-validator.ts'
import type { LogConfig } from '../../../../storage/log/log-config.ts'
import { unavailable } from '../../../errors.ts'

const RECORDS_PER_CHECK = 500
/** The sizes were checked record by record, and the producer makes its own batches. */
const ANY_SIZE = {
  maxMessageBytes: MAX_DECOMPRESSED_SIZE,
  maxDecompressedBatchBytes: MAX_DECOMPRESSED_SIZE,
  compressionType: 'producer',
} as const

/** Resolves to the first record that the topic would refuse, or null. */
export async function firstSchemaFault(services: ServicePort, topic: string, all: readonly OutgoingRecord[]) {
  const { host, schemaValidation } = services
  const config = { ...services.config.logConfigFor(topic), ...ANY_SIZE }
  if (config.schemaRule === null) return null
  const budget = new TimeBudget(host, 'bulk', 'checking imported messages')
  for (let from = 0; from < all.length; from += RECORDS_PER_CHECK) {
    if (budget.isOver) await budget.next()
    const records = all
      .slice(from, from + RECORDS_PER_CHECK)
      .map(({ key = null, value, encodedHeaders }) => ({ key, value, encodedHeaders }))
    const batch = buildBatch({ records })
    const pass = async (checking: LogConfig) => acceptProduced(batch, viewOf(batch), checking, host.clock.now())
    const result = await schemaValidation.accept(config, config.schemaRule, batch, pass, () => true)
    if (result instanceof Uint8Array) continue
    const [fault] = result.recordErrors ?? []
    if (fault === undefined) throw unavailable(`The messages cannot be checked: ${result.errorMessage}`)
    return { index: from + fault.batchIndex, text: fault.message }
  }
  return null
}
