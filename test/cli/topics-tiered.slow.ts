// `milena topics list` on a broker whose store fails.

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { Broker } from '../../broker/index.ts'
import { milenaCommand } from '../clients/built.ts'

const COMMAND = milenaCommand(join(import.meta.dirname, '../..'))

t.test('--unhealthy lists a topic whose uploads fail, and no other', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-tiered-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const properties = {
    'remote.log.storage.system.enable': true,
    'remote.log.manager.task.interval.ms': 100,
    'milena.remote.max.delay.ms': 0,
    'milena.remote.url': pathToFileURL(join(directory, 'unmounted')).href,
    'milena.log.levels': 'root:FATAL',
  }
  await using broker = await Broker.start({ properties })
  const milena = async (line: string, input = '') => {
    const words = [...COMMAND, '-b', broker.bootstrap, ...line.split(' ')]
    const running = promisify(execFile)(process.execPath, words, { env: { XDG_CONFIG_HOME: directory } })
    running.child.stdin!.end(input)
    return (await running).stdout
  }
  await milena('topics create failing idle --partitions 1 --config remote.storage.enable=true')
  await milena('produce failing', 'record\n')
  let listed = ''
  for (let attempt = 0; attempt < 30 && !listed.includes('failing'); attempt++) {
    listed = await milena('topics list --unhealthy')
  }
  t.match(listed, /^NAME .*\nfailing +1 +1 +uploads fail\n$/)
})
