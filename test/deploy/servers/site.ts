// The setting of a scenario: an operator who has the guide's downloads, and servers. README.md lists the scenarios.

import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from '../../clients/cluster/network.ts'
import { createOperator } from '../../clients/cluster/operator.ts'
import { expect, Report } from '../../clients/harness.ts'
import { installSeaweed } from '../../clients/tiering/seaweed.ts'
import { retried } from '../../harness/until.ts'
import { buildRelease, commandOf } from '../../release/builds.ts'
import { debianRoot } from './debian.ts'
import { download } from './downloads.ts'
import { Fleet } from './fleet.ts'

/** This variable tells the run in the private network where the downloads are. */
const DOWNLOADS = 'MILENA_TEST_DOWNLOADS'
const JOURNAL = 'journalctl --no-pager -o short-precise -n 15 -u milena'

export interface SiteOptions {
  /** The latest release's command becomes `earlier-milena`, and its archive is in earlier/. */
  readonly hasEarlier?: boolean
}

export type Site = Awaited<ReturnType<typeof startSite>>

/** Runs the calling script again in a private network, and resolves only there. */
export async function startSite(scenario: string, hosts: readonly string[], options: SiteOptions = {}) {
  const image = await debianRoot()
  const earlier = options.hasEarlier ? await buildRelease('latest') : null
  if (!isInsidePrivateNetwork()) {
    const folder = mkdtempSync(join(tmpdir(), 'milena-downloads-'))
    process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
    await download(folder, earlier)
    await installSeaweed()
    process.env[DOWNLOADS] = folder
    process.exit(await rerunInPrivateNetwork())
  }

  const fleet = await Fleet.create(image)
  const operator = createOperator(fleet.scratch, {
    interrupted: [process.execPath, join(import.meta.dirname, 'interrupted.ts'), fleet.scratch, fleet.group],
    ...(earlier && { 'earlier-milena': [process.execPath, commandOf(earlier)] }),
  })
  cpSync(process.env[DOWNLOADS]!, operator.cwd, { recursive: true })
  for (const host of hosts) await fleet.add(host)
  const report = new Report(scenario)

  const on = (host: string, script: string) => fleet.get(host).run(script)

  async function refused(words: string, reason: RegExp, exitCode = 1): Promise<void> {
    expect(await operator.bash(`milena servers ${words}`, exitCode), reason)
  }

  /** The result changes whenever one of these units starts or stops on one of the servers. */
  async function invocations(...units: string[]): Promise<string[]> {
    const script = `systemctl show --value -p InvocationID -p ActiveState ${units.join(' ')}`
    const running = [...fleet.servers.values()].filter(({ isOn }) => isOn)
    return await Promise.all(running.map((server) => server.run(script)))
  }

  /** Runs `act`, and checks that it has neither stopped nor started the nodes on these servers. */
  async function withoutRestarts<Result>(names: readonly string[], act: () => Promise<Result>): Promise<Result> {
    const read = () =>
      Promise.all(names.map((name) => on(name, 'systemctl show -p InvocationID -p ActiveState milena')))
    const before = await read()
    const result = await act()
    assert.deepEqual(await read(), before)
    return result
  }

  /** Checks that exactly these servers vote, in the order of their ids, and that the files of each name all of them. */
  async function checkVoters(names: readonly string[]): Promise<void> {
    const addresses = names.map((name) => `${name}:9094`)
    await retried(async () => {
      const { controllers } = JSON.parse(await operator.asAdmin('milena cluster voters --json'))
      const voters = controllers.filter(({ state }) => state !== 'observer')
      assert.deepEqual(
        voters.map(({ address, state }) => (state === 'down' ? state : address)),
        addresses,
      )
    })
    const named = `sed -n s/^controller.quorum.bootstrap.servers=//p /etc/milena/server.properties`
    for (const name of names) assert.equal(await on(name, named), addresses.join())
  }

  /** Until the next release both archives have the same version, so they are told apart by their checksums. */
  async function checkRelease(names: readonly string[], folder: 'release' | 'earlier'): Promise<void> {
    const sum = await operator.bash(`cat ${folder}/milena-*.tar.gz | sha256sum | cut -d' ' -f1`)
    // The link follows a renamed directory, so it shows a node that still runs the previous release.
    const running = 'readlink /proc/$(systemctl show --value -p MainPID milena)/exe; cat /opt/milena/.package-sha256'
    for (const name of names) assert.equal(await on(name, running), `/opt/milena/node/bin/node\n${sum}`)
  }

  async function end(): Promise<never> {
    for (const [host, server] of fleet.servers) {
      if (report.failed > 0 && server.isOn) process.stdout.write(`${host}\n${await server.run(JOURNAL)}\n`)
    }
    await fleet.end()
    process.stdout.write(`${scenario}: ${report.passed} passed, ${report.failed} failed\n`)
    process.exit(report.failed === 0 ? 0 : 1)
  }

  /** A check on which the later ones build. */
  async function step(name: string, body: () => Promise<unknown>): Promise<void> {
    if (!(await report.check(name, async () => void (await body())))) await end()
  }

  return {
    ...operator,
    fleet,
    report,
    on,
    refused,
    invocations,
    withoutRestarts,
    checkVoters,
    checkRelease,
    step,
    end,
  }
}
