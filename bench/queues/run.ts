// npm run bench -- queues [CASE …] [--scale X]: the cases of cases.ts, as one table.

import { parseArgs } from 'node:util'
import { describe, machine } from '../machine.ts'
import { markdown } from '../table.ts'
import { CASES } from './cases.ts'
import { Service } from './service.ts'

export async function queues(args: readonly string[]): Promise<void> {
  const options = { scale: { type: 'string', default: '1' } } as const
  const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
  const rows: (string | number)[][] = []
  for (const name of positionals.length > 0 ? positionals : Object.keys(CASES)) {
    const run = CASES[name]
    if (run === undefined) throw new Error(`${name}: one of ${Object.keys(CASES).join(', ')}`)
    process.stderr.write(`${name} …\n`)
    const service = await Service.start()
    try {
      const figures = await run(service, Number(values.scale))
      rows.push(...Object.entries(figures).map(([figure, value]) => [name, figure, value]))
    } finally {
      await service.broker.dispose()
    }
  }
  const table = markdown({ title: 'Queues', columns: ['case', 'figure', 'value'], rows })
  process.stdout.write(`${describe(machine())}\n\n${table}`)
}
