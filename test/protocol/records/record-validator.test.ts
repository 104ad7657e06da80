// The validator of records by itself: the rules of a topic, and chunks that end anywhere.

import t from 'tap'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch, type RecordInput } from '../../../protocol/records/builder.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { MAX_FAULTS, NO_RULES, type RecordRules, RecordValidator } from '../../../protocol/records/record-validator.ts'
import { BASE_TIME, batchAround, MALFORMED_RECORDS, UNUSUAL_RECORDS } from './unusual-batches.ts'

function validate(batch: Uint8Array, rules: Partial<RecordRules>, chunkSize = batch.length): RecordValidator {
  const validator = new RecordValidator(viewOf(batch), { ...NO_RULES, ...rules })
  for (let start = RECORDS; start < batch.length; start += chunkSize) {
    validator.write(batch.subarray(start, start + chunkSize))
  }
  validator.end()
  return validator
}

t.test('records are checked against the rules of their topic, one by one', async (t) => {
  const faults = (records: RecordInput[], rules: Partial<RecordRules>) =>
    validate(buildBatch({ timestamp: BASE_TIME, records }), rules).faults.map(({ index, kind }) => `${index} ${kind}`)
  const keyed = { key: Buffer.from('k'), value: null }
  const keyless = { key: null, value: Buffer.from('v'), headers: [{ key: 'h', value: null }] }
  t.strictSame(faults([keyed, keyless], {}), [])
  t.strictSame(faults([keyless, keyed, keyless], { keysRequired: true }), ['0 key', '2 key'])
  t.strictSame(faults([keyed, { ...keyed, timestamp: BASE_TIME + 1 }], { newestTimestamp: BASE_TIME }), ['1 timestamp'])
  t.strictSame(faults([{ ...keyed, timestamp: BASE_TIME - 1 }, keyed], { oldestTimestamp: BASE_TIME }), ['0 timestamp'])
  t.strictSame(faults([keyed, { ...keyed, offset: 2 }], {}), ['1 offset'])
  t.strictSame(faults([{ ...keyed, timestamp: -1 }], { oldestTimestamp: 0 }), [], 'no timestamp is not an old one')
  t.equal(faults(Array(2 * MAX_FAULTS).fill(keyless), { keysRequired: true }).length, MAX_FAULTS)
})

t.test('the result does not depend on where chunks end', async (t) => {
  const sizes = [0, 1, 57, 58, 200, 0, 9000, 3]
  const records = sizes.map((size) => ({ key: null, value: new Uint8Array(size), timestamp: BASE_TIME + size }))
  const batches = [
    buildBatch({ timestamp: BASE_TIME, records }),
    ...Object.values({ ...MALFORMED_RECORDS, ...UNUSUAL_RECORDS }).map((content) => batchAround('none', content)),
  ]
  const outcome = (batch: Uint8Array, chunkSize?: number): string => {
    try {
      const { faults, maxTimestampDelta } = validate(batch, { keysRequired: true }, chunkSize)
      return `${faults.length} faults, ${maxTimestampDelta} ms`
    } catch (error) {
      if (error instanceof CorruptBatch) return 'malformed'
      throw error
    }
  }
  t.equal(outcome(batches[0]!), '8 faults, 9000 ms')
  const whole = batches.map((batch) => outcome(batch))
  for (let chunkSize = 1; chunkSize <= 70; chunkSize++) {
    const chunked = batches.map((batch) => outcome(batch, chunkSize))
    t.strictSame(chunked, whole, `chunks of ${chunkSize} bytes`)
  }
})

t.test('the fast path for simple records agrees with the general one, whatever byte is changed', async (t) => {
  const records: RecordInput[] = [
    { key: Buffer.from('k'), value: Buffer.from('v'), timestamp: BASE_TIME },
    { key: Buffer.from('k'), value: null, timestamp: BASE_TIME - 70 },
    { key: null, value: new Uint8Array(64), timestamp: BASE_TIME + 8191 },
    { key: new Uint8Array(0), value: new Uint8Array(0), timestamp: BASE_TIME + 3 },
  ]
  const intact = buildBatch({ timestamp: BASE_TIME, records })
  const outcome = (batch: Uint8Array, rules: Partial<RecordRules>): string => {
    try {
      const { faults, maxTimestampDelta } = validate(batch, rules)
      return JSON.stringify([faults, maxTimestampDelta])
    } catch (error) {
      if (error instanceof CorruptBatch) return error.message
      throw error
    }
  }
  t.equal(outcome(intact, {}), '[[],8191]')
  const ruleSets = [
    {},
    { keysRequired: true },
    { maxRecordSize: 64 },
    { oldestTimestamp: BASE_TIME - 69 },
    { newestTimestamp: BASE_TIME + 8190 },
  ]
  const differences = []
  // The header ends with the record count.
  for (let position = RECORDS - 1; position < intact.length; position++) {
    for (const byte of [0, 1, 2, 3, 4, 5, 12, 14, 16, 18, 0x7e, 0x7f, 0x80, 0x81, 0x82, 0xff]) {
      const batch = intact.with(position, byte)
      for (const rules of ruleSets) {
        // A check turns the fast path off.
        const [fast, general] = [outcome(batch, rules), outcome(batch, { ...rules, check: () => null })]
        if (fast !== general) differences.push({ position, byte, rules, fast, general })
      }
    }
  }
  t.strictSame(differences, [])
})
