// Explores within the given bounds, and prints the counts of states or the shortest trace of a violation.
//
//   node --conditions=milena-source test/sim/exploration/explore.ts [--records 2] [--faults 2] [--kinds 'crash,lag']
//   node --conditions=milena-source test/sim/exploration/explore.ts --pair [--needs-both] [--records 2] [--faults 2]
//   node --conditions=milena-source test/sim/exploration/explore.ts --weakened 'words of a rule'

import { parseArgs } from 'node:util'
import { type Bounds, explore } from './search.ts'
import { FAULTS, type Fault, SILENT_LOSSES } from './step.ts'
import { WEAKENED_RULES } from './weakened-rules.ts'
import { exploreInWorker } from './worker.ts'

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '2' },
    faults: { type: 'string', default: '2' },
    kinds: { type: 'string', default: FAULTS.join() },
    pair: { type: 'boolean', default: false },
    'needs-both': { type: 'boolean', default: false },
    weakened: { type: 'string' },
  },
})

function givenBounds(): Bounds {
  if (![values.records, values.faults].every((text) => /^\d+$/.test(text))) {
    throw new Error('--records and --faults take whole numbers')
  }
  const known = [...FAULTS, ...SILENT_LOSSES]
  const kinds = values.kinds.split(',') as Fault[]
  if (!kinds.every((kind) => known.includes(kind))) throw new Error(`--kinds takes some of: ${known}`)
  const { pair: isPair, 'needs-both': needsBoth } = values
  return { records: Number(values.records), faults: Number(values.faults), kinds, isPair, needsBoth }
}

function exploreWithout(words: string) {
  const rule = Object.entries(WEAKENED_RULES).find(([name]) => name.includes(words))?.[1]
  if (rule === undefined) throw new Error(`--weakened takes words of: ${Object.keys(WEAKENED_RULES).join('; ')}`)
  return exploreInWorker(rule.bounds, rule.patches)
}

const print = (line: string) => process.stdout.write(`${line}\n`)
const { weakened } = values
const exploreIntact = values.pair ? exploreInWorker : explore
const { stateCounts, violation } = await (weakened === undefined
  ? exploreIntact(givenBounds())
  : exploreWithout(weakened))
for (const [faultCount, count] of stateCounts.entries()) print(`faults: ${faultCount}, new states: ${count}`)
if (violation !== null) print(`${violation.trace}\nVIOLATION: ${violation.text}`)
print(`exploration: ${Number(violation === null)} passed, ${Number(violation !== null)} failed`)
process.exitCode = violation === null ? 0 : 1
