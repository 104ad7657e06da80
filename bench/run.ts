// npm run bench: what Milena's parts and Milena as a whole cost on this machine, in minutes.

import { writeFileSync } from 'node:fs'
import * as codec from './codec.ts'
import { detail, inShort, runOnce } from './detail.ts'
import { BrokerProcess } from './load/broker.ts'
import { describe, machine } from './machine.ts'
import * as records from './records.ts'
import { resultFile } from './result-file.ts'
import { addedFsyncMs, FSYNC_OPTION, runOnSlowDisk } from './slow-disk.ts'
import { markdown, type Table } from './table.ts'

const usage = `npm run bench                        codec, records, append, and some cases on a fresh broker
npm run bench -- codec records       some of them; \`broker\` are the cases
npm run bench -- summary …           the README's table, in one run: --rounds N --scale X
npm run bench -- sustained …         throughput on a cloud's default volume: --minutes N --nodes N --rounds N
npm run bench -- cold-consumers …    a producer's waits beside consumers of old records on that volume: --rounds N
npm run bench -- headline [GLOB …]   start, latency, each client's throughput and failover: --rounds N --scale X
npm run bench -- day [CASE …]        a bystander's latency beside everyday loads: --parts A,B --rounds N --scale X
                                     --against DIR: beside another checkout instead of Kafka
npm run bench -- compare …           one table beside Kafka: --cases GLOB,GLOB --rounds N --quick --continue --scale X
npm run bench -- detail …            the detailed cases beside Kafka: --cases GLOB,GLOB --rounds N --quick --continue
npm run bench -- cluster …           three nodes beside three of Kafka: --cases GLOB,GLOB --rounds N --quick
npm run bench -- voters …            three voters beside Kafka: --rounds N --seconds N
npm run bench -- readers …           a producer beside readers and replicas: --cases A,B --rounds N --seconds N
                                     --against DIR: beside another checkout instead of buffered writes
npm run bench -- starved …           false fencings of both clusters beside busy loops: --minutes N --loops N
npm run bench -- queues [CASE …]     queues over REST and the wire: bench/queues/cases.ts lists them; --scale X
npm run bench -- sqs …               SQS beside the REST API and ElasticMQ: --rounds N --seconds N --workers N
                                     --against DIR: beside another checkout instead of ElasticMQ
npm run bench -- jobs …              milena/jobs beside BullMQ: --cases A,B --sizes N,M --via library,rest --rounds N
npm run bench -- tiering …           tiered storage against SeaweedFS: --rounds N --batches N
npm run bench -- backups             what backups lose and cost, in virtual time
npm run bench -- backup-growth       their requests and bytes with 1,200 partitions and 2,000 points
npm run bench -- backup-stalls       how long a restore point holds requests
npm run bench -- mirror …            a mirror beside MirrorMaker 2, and with 1,000 partitions: --rounds N --scale X
npm run bench -- validation …        the CPU time to validate a batch; --against DIR: beside another checkout
npm run bench -- registry            look-ups by id beside a bare node:http server, and the load of 10,000 schemas
npm run bench -- schemas …           topics that validate ids or content, beside others: --rounds N --seconds N
                                     --against DIR: a topic without validation, beside another checkout
npm run bench -- instances           from the request for a dedicated instance to its first acknowledged record
npm run bench -- growth [PATTERN …]  CPU and memory at N and 10 N, of workloads and of each request array: --scale X
npm run bench -- limits              what the machine itself can do
npm run bench -- console             the console's lists with 10,000 topics, and a search of a million messages
npm run bench -- profile CASE …      where the broker's CPU goes, beside those limits
npm run bench -- load CASE …         one case on one broker
npm run bench -- … --fsync-ms 3      any of these on a disk whose fsyncs take 3 ms longer`

const cases = [
  'raw-produce/1024/acks1/p1/none/b16k',
  'raw-produce/1024/acksall/p12/none/b1m',
  'raw-produce/100/acksall/p12/lz4/b128k',
  'sync-produce/1024/p1/default',
  'raw-consume/1024/p12/none',
  'tail-consume/1024/p12/none',
  'groups/100',
  'lat/1000/1024/acks1/p1',
  'lat/5000/1024/acksall/p12',
  'lat/20000/100/acksall/p12',
  'conns/1000',
  'stalls/1024/acksall/p12/none/b16k',
  'startup/cold',
  'startup/again',
  'parts/1000',
  'delay-lateness/1000000/1000',
  'delay-memory/10000000',
]
const scale = 0.3
/** The time of an fsync on the volumes of these commands, unless the command line gives another. */
const VOLUME_FSYNC_MS = '1'
const ON_VOLUMES = ['summary', 'sustained', 'cold-consumers']

// Suites that run in this process measure the CRC-32C that `milena serve` uses.

type Suite = () => Promise<Table[]> | Table[]

const suites: Readonly<Record<string, Suite>> = {
  codec: codec.run,
  records: records.run,
  append: async () => {
    const { run } = await import('./append.ts')
    return [table('Append and read, CPU s/GB', await run())]
  },
  broker: async () => {
    const broker = await BrokerProcess.started('milena')
    const rows: (string | number)[][] = []
    try {
      for (const name of cases) {
        const outcome = await runOnce(name, scale, broker.subject)
        print(`${name}: ${inShort(outcome)}`)
        const figures = 'figures' in outcome ? outcome.figures : { [inShort(outcome)]: Number.NaN }
        rows.push(...Object.entries(figures ?? {}).map(([figure, value]) => [name, figure, value]))
      }
    } finally {
      await broker.dispose()
    }
    return [{ title: 'The whole broker', columns: ['case', 'figure', 'value'], rows }]
  },
}

/** Rows as objects of the same keys, the first of which names them. */
function table(title: string, rows: readonly Readonly<Record<string, string | number>>[]): Table {
  return { title, columns: Object.keys(rows[0] ?? {}), rows: rows.map((row) => Object.values(row)) }
}

const print = (line: string) => process.stdout.write(`${line}\n`)

function misused(message: string): void {
  process.stderr.write(`bench: ${message}\n\n${usage}\n`)
  process.exitCode = 2
}

async function all(names: readonly string[]): Promise<void> {
  const tables: Table[] = []
  for (const name of names) {
    const suite = suites[name]
    if (suite === undefined) return misused(`there is no ${name}`)
    const found = await suite()
    tables.push(...found)
    for (const each of found) print(markdown(each))
  }
  if (names.length < Object.keys(suites).length) return
  const head = { machine: machine(), tables }
  writeFileSync(resultFile('bench.json'), `${JSON.stringify(head, null, 1)}\n`)
  writeFileSync(resultFile('bench.md'), `# Bench\n\n${describe(head.machine)}\n\n${tables.map(markdown).join('\n')}`)
}

function repeatOnSlowDisk(words: readonly string[]): void {
  const index = words.indexOf(FSYNC_OPTION)
  const delayMs = Number(words[index + 1])
  if (Number.isFinite(delayMs) && delayMs > 0) {
    process.exitCode = runOnSlowDisk(delayMs, [...process.execArgv, import.meta.filename, ...words.toSpliced(index, 2)])
  } else misused(`${FSYNC_OPTION} needs a positive number`)
}

async function main(words: readonly string[]): Promise<void> {
  const [command = '', ...args] = words
  if (words.includes('--help')) print(usage)
  else if (words.includes(FSYNC_OPTION)) repeatOnSlowDisk(words)
  else if (ON_VOLUMES.includes(command) && addedFsyncMs === 0)
    repeatOnSlowDisk([...words, FSYNC_OPTION, VOLUME_FSYNC_MS])
  else if (command === 'summary') await (await import('./summary/run.ts')).summary(args)
  else if (command === 'sustained') await (await import('./sustained/run.ts')).sustained(args)
  else if (command === 'cold-consumers') await (await import('./sustained/cold-consumers.ts')).coldConsumers(args)
  else if (command === 'headline') await (await import('./headline/run.ts')).headline(args)
  else if (command === 'day') await (await import('./day/run.ts')).day(args)
  else if (command === 'compare') await (await import('./compare/run.ts')).compare(args)
  else if (command === 'detail') await detail(args)
  else if (command === 'tiering') await (await import('./tiering/run.ts')).tiering(args)
  else if (command === 'backups') await (await import('./tiering/backups.ts')).backups()
  else if (command === 'backup-growth') await (await import('./tiering/backup-growth.ts')).backupGrowth()
  else if (command === 'backup-stalls') await (await import('./tiering/backup-stalls.ts')).backupStalls()
  else if (command === 'mirror') await (await import('./mirror/run.ts')).mirror(args)
  else if (command === 'cluster') await (await import('./cluster/run.ts')).cluster(args)
  else if (command === 'voters') await (await import('./cluster/voters.ts')).voters(args)
  else if (command === 'readers') await (await import('./readers.ts')).readers(args)
  else if (command === 'starved') await (await import('./cluster/starved.ts')).starved(args)
  else if (command === 'queues') await (await import('./queues/run.ts')).queues(args)
  else if (command === 'sqs') await (await import('./queues/sqs.ts')).sqs(args)
  else if (command === 'jobs') await (await import('./jobs/run.ts')).jobs(args)
  else if (command === 'validation') await (await import('./validation.ts')).validation(args)
  else if (command === 'registry') await (await import('./registry.ts')).registry()
  else if (command === 'schemas') await (await import('./schemas.ts')).schemas(args)
  else if (command === 'instances') await (await import('./instances.ts')).instances()
  else if (command === 'growth') await (await import('./growth/run.ts')).growth(args)
  else if (command === 'limits') await (await import('./limits.ts')).limits()
  else if (command === 'console') await (await import('./console.ts')).consoleRoutes()
  else if (command === 'profile') await (await import('./profile.ts')).profile(args)
  else if (command === 'load') {
    process.argv.splice(2, 1)
    await import('./load/main.ts')
  } else await all(command === '' ? Object.keys(suites) : [command, ...args])
}

await main(process.argv.slice(2)).catch((error: NodeJS.ErrnoException) => {
  if (!error.code?.startsWith('ERR_PARSE_ARGS')) throw error
  misused(error.message)
})
