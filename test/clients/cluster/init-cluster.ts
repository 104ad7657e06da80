// The cluster of the deployment guide without systemd: an unpacked archive runs three voters from the files of
// `milena init`, with backups in a directory.

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../harness.ts'
import { PORTS, type PowerCluster, type Site } from './power-clusters.ts'
import { MonitoredNode } from './servers.ts'

export async function initCluster(site: Site, releaseFolder: string): Promise<PowerCluster> {
  const { root, machines } = site
  const [archive] = globSync(join(releaseFolder, `milena-*-linux-${process.arch}.tar.gz`))
  assert.ok(archive, `${releaseFolder} has no archive for this machine`)
  const [home, prod, bucket] = [join(root, 'milena'), join(root, 'prod'), join(root, 'bucket')]
  for (const folder of [home, bucket]) mkdirSync(folder)
  await run('tar', ['-xzf', archive, '-C', home, '--strip-components=1'])
  const milena = join(home, 'bin/milena')
  const places = machines.map(({ address }, index) => `${address}=zone-${index + 1}`)
  await run(milena, ['init', prod, '--local', ...places])

  const nodes = machines.map((machine, index) => {
    const id = index + 1
    const config = join(prod, `node-${id}/server.properties`)
    // The test's clients know only this mechanism.
    writeFileSync(config, readFileSync(config, 'utf8').replaceAll('SCRAM-SHA-512', 'SCRAM-SHA-256'))
    const backups = ['milena.backup.enable=true', `milena.remote.url=file://${bucket}`]
    const properties = [`log.dirs=${join(root, `node${id}`, 'data')}`, ...backups, ...site.properties]
    const environment = ['env', '-i', `PATH=${join(home, 'empty')}`, ...site.environment]
    const command = [...environment, milena, 'serve', config, ...properties]
    return new MonitoredNode({ ...PORTS, root, id, machine, command })
  })
  const password = readFileSync(join(prod, 'admin/password'), 'utf8').trim()
  return {
    nodes,
    credentials: { caFile: join(prod, 'admin/ca.pem'), username: 'admin', password },
    acceptNewDisk: ({ id }) => rmSync(join(prod, `node-${id}/state/known-dirs`)),
  }
}
