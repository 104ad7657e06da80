// The root file system of a freshly installed Debian 12 server. debootstrap builds it into the cache on first use.

import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../../clients/cache.ts'
import { run } from '../../clients/harness.ts'

const BUILD_LIMIT_MS = 1_200_000
/** As on a cloud image, this user has sudo without a password, and root cannot log in. */
export const USER = 'debian'

const BUILD = `debootstrap --variant=minbase --include=systemd-sysv,dbus,openssh-server,sudo,curl,libatomic1 bookworm .
chroot . sh -ec '
  apt-get clean
  useradd --create-home --shell /bin/bash ${USER}
  systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer'
echo '${USER} ALL=(ALL) NOPASSWD: ALL' > etc/sudoers.d/${USER}
printf 'PermitRootLogin no\\nPasswordAuthentication no\\n' > etc/ssh/sshd_config.d/logins.conf
rm -f etc/ssh/ssh_host_* etc/hostname etc/machine-id
: > etc/resolv.conf
chmod 755 .`

/** Resolves to its directory. The first call needs Debian's mirror, so make it outside the private network. */
export async function debianRoot(): Promise<string> {
  const root = join(cacheDir(), `debian-${createHash('sha256').update(BUILD).digest('hex').slice(0, 12)}`)
  if (existsSync(root)) return root
  mkdirSync(cacheDir(), { recursive: true })
  const draft = mkdtempSync(`${root}-`)
  try {
    // What debootstrap mounts in the root goes away with the namespace, even if it fails.
    await run('unshare', ['--mount', 'sh', '-ec', `umask 022\n${BUILD}`], { cwd: draft, timeoutMs: BUILD_LIMIT_MS })
    // Another test may have built the same root meanwhile.
    if (!existsSync(root)) renameSync(draft, root)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return root
}
