// Clients that Kafka 4 no longer serves. Each library has a program with these commands:
//   produce BOOTSTRAP TOPIC COUNT CODEC…   appends COUNT records `CODEC-INDEX` with each codec
//   read BOOTSTRAP TOPIC COUNT             prints `read OFFSET VALUE` for the first COUNT records
//   group BOOTSTRAP TOPIC COUNT            the same for the next COUNT records of the group TOPIC, which commits them

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, type Report, run, type Suite } from '../harness.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { npmModules } from '../sqs/install.ts'
import { checkBurrow } from './burrow.ts'

const CODECS = ['none', 'gzip', 'snappy', 'lz4']
const COUNT = 50
const timeoutMs = 120_000

const here = (path: string) => join(import.meta.dirname, path)

export const suite: Suite = async ({ bootstrap }, report) => {
  const dir = mkdtempSync(join(tmpdir(), 'milena-old-'))
  try {
    for (const [name, pins] of Object.entries({ 'sarama-1.38': 'go.mod', 'sarama-1.26': 'older.mod' })) {
      await run('go', ['build', '-modfile', pins, '-o', join(dir, name)], { cwd: here('sarama'), timeoutMs: 600_000 })
      await checkLibrary(report, bootstrap, name, [join(dir, name)], CODECS)
    }
    const java = [...toolJvm, '-cp', `${await jars('old')}/*:${dir}`]
    await run('javac', [...java.slice(-2), '-d', dir, here('Client.java')])
    await checkLibrary(report, bootstrap, 'java-0.10', ['java', ...java, 'Client'], CODECS)
    const node = [`NODE_PATH=${await npmModules(import.meta.dirname)}`, process.execPath]
    // kafka-node has no lz4, and its snappy needs a compiler.
    await checkLibrary(report, bootstrap, 'kafka-node', ['env', ...node, here('kafka-node.cjs')], ['none', 'gzip'])
    await report.check('NestJS: answers a request at its first start', async () => {
      expect(await run('env', [...node, here('nest.cjs'), bootstrap], { timeoutMs }), /^hello, world$/m)
    })
    await report.check('Burrow: reports the lag of a group', () => checkBurrow(bootstrap, dir, java))
  } finally {
    rmSync(dir, { recursive: true })
  }
}

async function checkLibrary(report: Report, bootstrap: string, name: string, program: string[], codecs: string[]) {
  const topic = `${name}-${Date.now().toString(36)}`
  const records = (output: string) => output.split('\n').filter((line) => line.startsWith('read '))
  const client = async (command: string, count: number, ...more: string[]) =>
    records(
      await run(program[0]!, [...program.slice(1), command, bootstrap, topic, `${count}`, ...more], { timeoutMs }),
    )
  const kcat = (args: string[], input = '') => run('kcat', ['-b', bootstrap, '-t', topic, ...args], { input })
  const values = (codec: string) => Array.from({ length: COUNT }, (_, index) => `${codec}-${index}`)
  const written = codecs.flatMap(values).map((value, offset) => `read ${offset} ${value}`)
  // Each transaction's marker takes an offset.
  const later = codecs.flatMap((codec, earlier) =>
    values(codec).map((value, index) => `read ${written.length + earlier * (COUNT + 1) + index} ${value}`),
  )
  await report.check(`${name}: writes to a new topic with ${codecs.join(', ')}, for a current consumer`, async () => {
    await client('produce', COUNT, ...codecs)
    assert.deepEqual(records(await kcat(['-C', '-e', '-f', 'read %o %s\n'])), written)
  })
  await report.check(`${name}: reads a partition`, async () => {
    assert.deepEqual(await client('read', written.length), written)
  })
  await report.check(`${name}: a restarted group resumes at its commit, and reads transactions`, async () => {
    assert.deepEqual(await client('group', written.length), written)
    for (const codec of codecs) {
      await kcat(['-P', '-z', codec, '-H', 'a=b', '-X', `transactional.id=${topic}`], `${values(codec).join('\n')}\n`)
    }
    assert.deepEqual(await client('group', later.length), later)
  })
}
