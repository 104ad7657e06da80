// What the suites of a dynamic quorum share: files with bootstrap servers, and the voters as commands show them.

import assert from 'node:assert/strict'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually } from '../../harness/until.ts'
import { type Site, WAIT } from './site.ts'

const ALL = [1, 2, 3, 4, 5, 6, 7, 8]

export const serversOf = (site: Site, ids: readonly number[]) => ({
  'controller.quorum.voters': undefined,
  'controller.quorum.bootstrap.servers': ids.map((id) => `127.0.0.1:${site.controllerPort(id)}`).join(),
})

/** Gives every node the role controller, and the first three as its bootstrap servers. */
export function useBootstrapServers(site: Site): void {
  const { settings } = site
  site.voterIds = ALL
  site.settings = (id) => ({ ...settings(id), ...serversOf(site, [1, 2, 3]) })
}

/** `words` go before each command, for a login. */
export function votersOf(site: Site, words: readonly string[] = []) {
  const prefix = () => {
    const running = site.brokerIds.filter((id) => site.nodes.get(id)?.running)
    return ['--bootstrap', running.map((id) => `127.0.0.1:${site.clientPort(id)}`).join(), ...words]
  }
  const cli = (...more: (string | number)[]) => site.command([...prefix(), ...more.map(String)])
  const command = (...more: (string | number)[]) => cli('cluster', 'voters', ...more)
  const list = async () => JSON.parse(await command('--json'))
  return {
    cli,
    command,
    list,
    /** Resolves to the output of a command that has to fail. */
    async failure(...more: (string | number)[]): Promise<string> {
      const options = { cwd: site.root, env: { HOME: site.root, XDG_CONFIG_HOME: site.root } }
      const child = new MilenaProcess([...prefix(), ...more.map(String)], options)
      assert.notEqual(await child.exited(), 0, child.output)
      return child.output
    },
    /** Waits until exactly these vote, and etcd has one member that votes for each. */
    async are(...ids: number[]): Promise<void> {
      const check = async () => {
        const { members } = await site.etcd(ids[0]!, 'cluster/member/list')
        const described = members.map(({ peerURLs, isLearner }) => `${peerURLs}${isLearner ? ' learns' : ''}`)
        assert.deepEqual(
          described.sort(),
          ids.map((id) => `unix://voter-${id}:0`),
        )
        const voters = (await list()).controllers.filter(({ state }) => state !== 'observer')
        assert.deepEqual(
          voters.map(({ id, state }) => (state === 'down' ? `${id} is down` : id)),
          ids,
        )
        return true
      }
      await eventually(`the voters are ${ids}`, check, WAIT)
    },
  }
}
