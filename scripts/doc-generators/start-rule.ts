// The tables of the rule by which a node starts.

import { CASES } from '../../broker/controller/backends/start/rule.ts'
import { type Sections, table } from './markdown.ts'

export function startRuleSections(): Sections {
  const tables = Object.entries(CASES).map(([name, cases]) => {
    const rows = cases.flatMap(({ when, action }) => (action === 'read' ? [] : [[when, action]]))
    return [name, table(['Case', 'Step'], rows)]
  })
  return Object.fromEntries(tables)
}
