// How a process that is no controller finds the voters, and keeps up with their list. A broker saves the list in its
// first log directory, so that it finds them even if all the voters of its settings have been removed.

import { type Disk, DiskError } from '../../../../host/disk.ts'
import { NetworkError } from '../../../../host/network.ts'
import { sleep } from '../../../../host/scheduling/sleep.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import { isObject, tryJson } from '../../../../protocol/json.ts'
import { readTextFile, replaceFile } from '../../../../storage/checkpoint.ts'
import { controllersOf } from '../../../config/controllers.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import type { NodeContext } from '../backend.ts'
import { VoterAccess, voterName } from './access.ts'
import { type Description, stateOf } from './calls.ts'
import { KnownVoters, POLL_INTERVAL_MS, type Poll, responsesIn } from './known-voters.ts'
import { listFromJson, listToJson, type VoterList } from './list/list.ts'
import { NO_VOTER } from './voter-client.ts'

const FILE = 'milena-voter-list.json'
const RETRY_MS = 100

/** Takes the first response that has a quorum. Rejects with NetworkError, whose code is NO_VOTER if one is no voter. */
export async function findVoters(node: NodeContext): Promise<VoterAccess> {
  const { host, config, properties, shutdownHooks } = node
  const known = new KnownVoters({ host: node.hostOf('metadata'), self: null, settings: controllersOf(properties) })
  known.connectAs(node)
  const saved = readSaved(host.disk, logDirPaths(config.get('log.dirs')))
  if (saved !== null) known.hearOf(saved.list)
  // After a recovery the voters are another quorum, and only the settings say where that is.
  const choose = (poll: Poll) =>
    responsesIn(poll).find(({ nodeId, bootstraps: [bootstrap], beginsRestore }) => {
      const isExpected = poll.namedIds.includes(nodeId) || bootstrap?.id === saved?.quorumId
      return bootstrap !== undefined && !beginsRestore && isExpected
    })
  const poll = await known.poll((sofar) => choose(sofar) !== undefined)
  const chosen = choose(poll)
  if (chosen === undefined) {
    known.close()
    throw notFound(known, poll)
  }
  shutdownHooks.push(() => known.close())
  const quorum = stateOf(chosen).quorum!
  known.follow(quorum)
  if (saved !== null) known.adopt(saved.quorumId, saved.list)
  return new VoterAccess(known, null)
}

function notFound(known: KnownVoters, poll: Poll): NetworkError {
  const why = ({ beginsRestore }: Description) =>
    beginsRestore ? 'it is about to restore the cluster' : 'it waits for the other voters'
  const reasons = [
    ...poll.silent.map(({ entry, error }) => `${voterName(entry)}: ${error.message}`),
    ...responsesIn(poll).map((found) => `${voterName(known.entryOf(found.nodeId))}: ${why(found)}`),
  ]
  const isNoVoter = poll.silent.some(({ error }) => error.code === NO_VOTER)
  return new NetworkError(isNoVoter ? NO_VOTER : 'unreachable', reasons.join('; '))
}

/** Repeats `findVoters` for ever. Resolves to null if a controller is no voter, unless only voters will do. */
export function waitForVoters(node: NodeContext, needsVoters: boolean): Promise<VoterAccess | null> {
  const host = node.hostOf('metadata')
  const outage = new OutageLog(host, { failing: 'waiting for the voters', recovered: 'a voter was reached' })
  const ending = new AbortController()
  node.shutdownHooks.push(() => ending.abort())
  const ask = async (): Promise<VoterAccess | null> => {
    for (; ; await sleep(host.timers, RETRY_MS, ending.signal)) {
      try {
        const found = await findVoters(node)
        outage.succeeded()
        if (ending.signal.aborted) found.known.close()
        else keepPolling(node, found.known)
        return found
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        if (error.code === NO_VOTER && !needsVoters) return null
        outage.failed(error.message)
      }
    }
  }
  return node.startup.wait('the voters', () => outage.problem, ask())
}

function keepPolling({ host, shutdownHooks }: NodeContext, known: KnownVoters): void {
  const task = new Task(host, () => known.poll().then(() => POLL_INTERVAL_MS))
  shutdownHooks.push(() => task.stop())
  task.wake()
}

/** A list without addresses tells nothing that the settings do not. */
export function keepSaved(disk: Disk, directory: string, known: KnownVoters): void {
  known.keepSaved(({ bootstrap, list }) => {
    if (list.voters.every(({ endpoints }) => endpoints.length === 0)) return
    const text = `${JSON.stringify({ foundingId: bootstrap.id, ...listToJson(list) })}\n`
    if (readTextFile(disk, `${directory}/${FILE}`) !== text) replaceFile(disk, directory, FILE, text)
  })
}

/** A file that is damaged or cannot be read is only a hint that is missing, and the next save replaces it. */
function readSaved(disk: Disk, directories: readonly string[]): { quorumId: string; list: VoterList } | null {
  const saved = directories.flatMap((directory) => {
    try {
      const stored: unknown = tryJson(readTextFile(disk, `${directory}/${FILE}`) ?? '')
      const list = listFromJson(stored)
      return list !== null && isObject(stored) ? { quorumId: String(stored.foundingId), list } : []
    } catch (error) {
      if (error instanceof DiskError) return []
      throw error
    }
  })
  return saved[0] ?? null
}
