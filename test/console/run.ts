// Tests the console in Chromium against a real broker. Each file of flows/ is a flow; see flow.ts.
//
//   node test/console/run.ts [FLOW…] [--screenshots DIRECTORY]
//
// CHROMIUM names the browser, /usr/bin/chromium by default. WAIT_LIMIT_MS shortens the wait for an element.

import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Browser } from 'playwright-core'
import { startBroker, type TestBroker } from './broker.ts'
import type { Flow, FlowTools } from './flow.ts'
import { launchChromium, Visitor } from './visitor.ts'

/** It needs a broker without topics. */
const FIRST = 'overview'

const { values, positionals } = parseArgs({ allowPositionals: true, options: { screenshots: { type: 'string' } } })
const all = readdirSync(join(import.meta.dirname, 'flows'))
  .filter((file) => file.endsWith('.ts'))
  .map((file) => file.slice(0, -'.ts'.length))
const names = (positionals.length > 0 ? positionals : all).toSorted((a, b) => Number(b === FIRST) - Number(a === FIRST))
const unknown = names.find((name) => !all.includes(name))
if (unknown !== undefined) throw new Error(`there is no flow ${unknown}; there are ${all.join(', ')}`)
if (values.screenshots !== undefined) mkdirSync(values.screenshots, { recursive: true })

const print = (line: string) => process.stdout.write(`${line}\n`)
const counts = { passed: 0, failed: 0 }

async function runFlow(name: string, browser: Browser, broker: TestBroker): Promise<void> {
  const screenshots = values.screenshots && join(values.screenshots, name)
  const visitors: Visitor[] = []
  let current = 'setup'
  let startedAt = performance.now()
  const takeFaults = () => visitors.flatMap(({ faults }) => faults.splice(0))
  const report = (faults: readonly string[]) => {
    counts[faults.length === 0 ? 'passed' : 'failed']++
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
    print(`${faults.length === 0 ? 'ok' : 'FAILED'} ${name}: ${current} (${seconds} s)`)
    for (const fault of faults) print(`  ${fault.replaceAll('\n', '\n    ')}`)
  }
  const tools: FlowTools = {
    broker,
    async visit(user, path, url = broker.url) {
      const visitor = await Visitor.arrive(browser, url, screenshots)
      visitors.push(visitor)
      await (user === null ? visitor.open(path) : visitor.logIn(user, path))
      return visitor
    },
    async step(title, run) {
      current = title
      startedAt = performance.now()
      await run()
      report(takeFaults())
      current = `after "${title}"`
    },
  }
  try {
    const { flow }: { flow: Flow } = await import(`./flows/${name}.ts`)
    await flow(tools)
    const late = takeFaults()
    if (late.length > 0) report(late)
  } catch (error) {
    const page = visitors.findLast((visitor) => !visitor.page.isClosed())?.page
    const shown = page === undefined ? [] : [`the page shows: ${(await page.innerText('body')).slice(0, 1500)}`]
    report([error instanceof Error ? String(error.stack) : String(error), ...takeFaults(), ...shown])
    if (screenshots) await page?.screenshot({ path: `${screenshots}-failed.png` })
  }
  for (const { page } of visitors) await page.context().close()
}

const broker = await startBroker()
try {
  // Playwright ends the browser when this process exits.
  const browser = await launchChromium()
  for (const name of names) await runFlow(name, browser, broker)
  await browser.close()
} finally {
  await broker.stop()
}
const errors = broker.log().match(/^.*\bERROR\b.*$/gm) ?? []
for (const line of errors) print(`FAILED the broker logged: ${line}`)
counts.failed += errors.length
print(`console: ${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0
