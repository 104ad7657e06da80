// The cases of cold-consumers.ts, and their results as a table for the terminal and the manual.

import { NOT_MEASURED, stableDigits, stableRatio } from '../compare/digits.ts'
import { kinds } from '../load/broker.ts'
import { type StoredCases, storedRounds } from '../stored-cases.ts'

export const CONSUMER_COUNTS = [1, 12] as const

export const coldCaseName = (consumerCount: number) => `cold/${consumerCount}`

const FIGURES = {
  "Producer's median wait": 'ack p50 ms',
  "Producer's longest wait": 'ack max ms',
  Consumed: 'read MB/s',
}

export function coldTable(cases: StoredCases) {
  const rows = CONSUMER_COUNTS.flatMap((count) =>
    Object.entries(FIGURES).map(([label, figure]) => {
      const rounds = storedRounds(cases, coldCaseName(count), figure)
      if (rounds === undefined) return [String(count), label, NOT_MEASURED, '', '']
      const unit = figure.split(' ').at(-1)
      return [
        String(count),
        label,
        ...kinds.map((kind) => `${stableDigits(rounds[kind])} ${unit}`),
        stableRatio(rounds),
      ]
    }),
  )
  return {
    title: 'Beside consumers of old records',
    columns: ['Consumers', 'Figure', 'Kafka', 'Milena', 'Milena ÷ Kafka'],
    rows,
  }
}
