// One round of run.ts, in a process of its own. It prints the case's figure.
//
//   load.ts CASE JOBS SIZE library|rest             the environment has the variables of `milena jobs-env`
//   load.ts CASE JOBS SIZE bullmq MODULES PORT

import { caseNamed } from './cases.ts'
import { throughBullmq, throughLibrary, throughRest } from './subjects.ts'

const [name, count, size, via, modules, port] = process.argv.slice(2)
const chosen = caseNamed(name!)
const throughMilena = via === 'rest' ? throughRest : throughLibrary
const subject = via === 'bullmq' ? throughBullmq(chosen, modules!, Number(port)) : await throughMilena(chosen)
const figure = await chosen.measure(subject, { jobCount: Number(count), body: { text: 'x'.repeat(Number(size)) } })
await subject.remove()
process.stdout.write(`${figure}\n`, () => process.exit(0))
