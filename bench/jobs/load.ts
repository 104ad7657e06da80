// One round of run.ts, in a process of its own. It prints the case's figure.
//
//   load.ts CASE JOBS SIZE library|rest             the environment has the variables of `milena jobs-env`
//   load.ts CASE JOBS SIZE bullmq MODULES PORT

import { caseNamed } from './cases.ts'
import { throughBullmq, throughLibrary, throughRest } from './subjects.ts'

/** As in real jobs, most of a large body is structure, which costs a parser far more than one long string does. */
function bodyOf(size: number): object {
  const row = (at: number) => ({ id: 1_000_000 + at, name: 'A line of an order', price: 12.5, tags: ['new', 'gift'] })
  const rows = Array.from({ length: Math.floor((size - 20) / (JSON.stringify(row(0)).length + 1)) }, (_, at) => row(at))
  return { rows, text: 'x'.repeat(Math.max(0, size - JSON.stringify({ rows, text: '' }).length)) }
}

const [name, count, size, via, modules, port] = process.argv.slice(2)
const chosen = caseNamed(name!)
const throughMilena = via === 'rest' ? throughRest : throughLibrary
const subject = via === 'bullmq' ? throughBullmq(chosen, modules!, Number(port)) : await throughMilena(chosen)
const figure = await chosen.measure(subject, { jobCount: Number(count), body: bodyOf(Number(size)) })
await subject.remove()
process.stdout.write(`${figure}\n`, () => process.exit(0))
