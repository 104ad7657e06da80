// The sections of docs/guides/alerts.md, from the table of conditions.

import type { Condition } from '../../broker/problems/condition.ts'
import { OUT_OF_REACH } from '../../broker/problems/contacts.ts'
import { UNEQUAL } from '../../broker/problems/defaults.ts'
import { UNASKED } from '../../broker/problems/unchecked.ts'
import { nodeConditions } from '../../broker/problems/verdicts.ts'
import { code, type Sections } from './markdown.ts'

export function runbookSections(): Sections {
  const all = [...nodeConditions(), ...Object.entries<Condition>({ ...UNEQUAL, ...OUT_OF_REACH, ...UNASKED })]
  const bySection = Map.groupBy(all, ([, { section, title }]) => section ?? title)
  const sections = Array.from(bySection, ([heading, rows]) => {
    const alerts = [...new Set(rows.flatMap(([, condition]) => condition.alerts ?? []))]
    const rules = alerts.length === 0 ? [] : [`Alerts: ${alerts.map(code).join(', ')}.`]
    const entries = rows.map((row) => entryOf(heading, ...row)).join('\n')
    return [`## ${heading}`, ...rules, entries].join('\n\n')
  })
  return { runbook: sections.join('\n\n') }
}

function entryOf(heading: string, name: string, condition: Condition): string {
  const { severity, afterMs, title, meaning, remedy, manual } = condition
  const label = manual === undefined ? code(name) : `[${code(name)}](../${manual})`
  const delay = afterMs ? `, after ${durationText(afterMs)}` : ''
  return `- ${label} (${severity}${delay}). ${title === heading ? '' : `**${title}.** `}${meaning}\n  ${remedy}`
}

function durationText(ms: number): string {
  if (ms % 3_600_000 === 0) return `${ms / 3_600_000} h`
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1000} s`
}
