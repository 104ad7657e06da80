// Podman's Docker-compatible API over the images that buildImage has built. Call it in a private network, whose mount
// namespace then also hides the machine's own container engine.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isInsidePrivateNetwork } from '../../../clients/cluster/network.ts'
import { run } from '../../../clients/harness.ts'
import { Child } from '../../../harness/child.ts'
import { until } from '../../../harness/until.ts'

const SOCKET = '/run/podman.sock'
const HYBRID = '/sys/fs/cgroup/unified'
/** Without systemd, cgroups of its own, or limits above those of this process. */
const CONFIGURATION = `
[containers]
cgroups = "disabled"
default_ulimits = []
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
[network]
network_backend = "cni"
network_config_dir = "/run/networks"
`

export interface Podman {
  /** For DOCKER_HOST. */
  readonly url: string
  run(...words: string[]): Promise<string>
}

/** `directory` is that of buildImage. The service ends with this process. */
export async function startPodman(directory: string): Promise<Podman> {
  if (!isInsidePrivateNetwork()) throw new Error('the mounts and the firewall of the machine must not be changed')
  for (const path of ['/run', '/dev/shm', '/var/lib/cni']) {
    mkdirSync(path, { recursive: true })
    await run('mount', ['-t', 'tmpfs', 'tmpfs', path])
  }
  // crun supports cgroup v1 or v2, but not a machine that mounts both.
  if (existsSync(`${HYBRID}/cgroup.controllers`)) await run('umount', [HYBRID])
  writeFileSync('/run/containers.conf', CONFIGURATION)
  const storage = ['--root', join(directory, 'storage'), '--runroot', join(directory, 'run')]
  const podman = ['CONTAINERS_CONF=/run/containers.conf', 'podman', ...storage, '--storage-driver=overlay']
  const url = `unix://${SOCKET}`
  const service = new Child('env', [...podman, 'system', 'service', '--time=0', url])
  await until('Podman listens or has ended', () => existsSync(SOCKET) || !service.running)
  if (!service.running) throw new Error(`Podman has ended:\n${service.lines.join('\n')}`)
  return { url, run: (...words) => run('env', [...podman, ...words]) }
}
