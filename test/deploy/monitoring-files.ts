// Reads the alert rules and the queries of the dashboard in deploy/monitoring.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const MONITORING = join(import.meta.dirname, '..', '..', 'deploy', 'monitoring')

const read = (name: string) => readFileSync(join(MONITORING, name), 'utf8')

/** The file is regular enough to be read without a YAML parser; promtool checks its syntax. */
export const alerts = read('alerts.yaml')
  .split('- alert: ')
  .slice(1)
  .map((text) => ({
    name: /^\w+/.exec(text)![0],
    /** A rule file with this rule alone. */
    file: `groups:\n  - name: one\n    rules:\n      - alert: ${text.split('\n\n')[0]}`,
    query: /expr: \|?(.*?)\n {8}\w/s.exec(text)![1]!,
    severity: /severity: (\w+)/.exec(text)![1]!,
    template: /summary: "(.*)"/.exec(text)![1]!,
    runbook: /runbook_url: (.*)/.exec(text)![1]!,
  }))

interface Panel {
  readonly title: string
  readonly targets?: readonly { expr: string; legendFormat?: string }[]
}

export const panels = (JSON.parse(read('dashboard.json')).panels as Panel[]).flatMap(({ title, targets = [] }) =>
  targets.map(({ expr, legendFormat = '' }) => ({ name: title, query: expr, template: legendFormat })),
)
