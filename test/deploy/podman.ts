// A Podman service of the test's own, with Docker's API, real networks and DNS. Call it in a private network, whose
// mount namespace then also hides the machine's own container engine.
// Needs Debian's podman, crun, netavark, aardvark-dns and iptables.

import { existsSync, writeFileSync } from 'node:fs'
import { isInsidePrivateNetwork } from '../clients/cluster/network.ts'
import { run } from '../clients/harness.ts'
import { Child } from '../harness/child.ts'
import { until } from '../harness/until.ts'
import { storageOptions } from './image.ts'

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
network_backend = "netavark"
network_config_dir = "/run/networks"
`

export interface Podman {
  /** For DOCKER_HOST. */
  readonly url: string
  /** The arguments of `env` that run Podman's own command. */
  readonly command: readonly string[]
  run(...words: string[]): Promise<string>
}

/** `directory` is that of buildImage. The service ends with this process. */
export async function startPodman(directory: string): Promise<Podman> {
  if (!isInsidePrivateNetwork()) throw new Error('the mounts and the firewall of the machine must not be changed')
  for (const path of ['/run', '/dev/shm']) await run('mount', ['-t', 'tmpfs', 'tmpfs', path])
  // crun supports cgroup v1 or v2, but not a machine that mounts both.
  if (existsSync(`${HYBRID}/cgroup.controllers`)) await run('umount', [HYBRID])
  // Podman's DNS passes on the names that it does not know, and the machine's name server is out of reach here.
  writeFileSync('/run/resolv.conf', 'nameserver 127.0.0.1\n')
  await run('mount', ['--bind', '/run/resolv.conf', '/etc/resolv.conf'])
  writeFileSync('/run/containers.conf', CONFIGURATION)
  const command = ['CONTAINERS_CONF=/run/containers.conf', 'podman', ...storageOptions(directory)]
  const url = `unix://${SOCKET}`
  const service = new Child('env', [...command, 'system', 'service', '--time=0', url])
  await until('Podman listens or has ended', () => existsSync(SOCKET) || !service.running)
  if (!service.running) throw new Error(`Podman has ended:\n${service.lines.join('\n')}`)
  return { url, command, run: (...words) => run('env', [...command, ...words]) }
}
