import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, DIRECTORY, openDirectory, TOPIC_ID } from '../logs.ts'

/** Whether the next start skips recovery, if the operations on the paths that match fail during the stop. */
async function isCleanAfter(fails: (operation: string, path: string) => boolean): Promise<boolean> {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const directory = openDirectory(node, { journalSize: 0 })
  append(directory.openLog('topic', TOPIC_ID, 0, defaultLogConfig))
  await simulation.run(10)
  node.disk.fault = (operation, path) => (fails(operation, path) ? 'failed' : null)
  await simulation.complete(directory.close(1))
  node.disk.fault = () => null
  node.restart()
  return openDirectory(node).wasCleanShutdown
}

t.test("a stop is not clean if the fsync of a log's segment or folder fails", async (t) => {
  t.ok(await isCleanAfter(() => false))
  t.notOk(await isCleanAfter((operation, path) => operation === 'sync' && path.endsWith('.log')))
  t.notOk(await isCleanAfter((_operation, path) => path === DIRECTORY))
})
