// Servers for the commands of the deployment guide, with stand-ins for `ssh` and `systemctl`. Call it inside
// `rerunInPrivateNetwork`. Each server has its own network, processes, /etc, /var and /opt, and ends with the test.
// It is in the state after the guide's first step: Debian's etcd is installed, and the checkout is in /opt/milena.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../harness.ts'
import { PrivateNetwork } from './network.ts'

const PATH = '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/**
 * Stops or starts the unit that its last argument names, with the unit's command, user and variables. As under systemd,
 * ProtectSystem makes /etc read-only except for ReadWritePaths, and a start of etcd waits until it is ready.
 */
const SYSTEMCTL = `#!/bin/sh -e
[ $1 != daemon-reload ] || exit 0
for name; do :; done
if [ -e /var/$name.pid ]; then
  pid=$(cat /var/$name.pid)
  while [ -e /proc/$pid/cwd ]; do [ "$told" ] || kill $pid; told=yes; sleep 0.1; done
fi
[ $1 != stop ] || exit 0
unit=/etc/systemd/system/$name.service
[ -e $unit ] || unit=/lib/systemd/system/$name.service
value() { sed -n "s/^$1=//p" $unit; }
user=$(value User)
install -d -o $user -m 700 /var/lib/$name /var/cache/$name
cd /var/lib/$name
export $(value Environment) $(cat /etc/default/$name 2>/dev/null)
confine=
for path in $(value ReadWritePaths | sed s/^-//); do
  [ ! -e $path ] || confine="$confine mount --bind $path $path;"
done
[ -z "$(value ProtectSystem)" ] || confine="$confine mount -o remount,bind,ro /etc;"
: >/var/log/$name.log
unshare --mount sh -ec "$confine exec setpriv --reuid $user --regid $user --clear-groups $(value ExecStart)" \\
  </dev/null >>/var/log/$name.log 2>&1 &
echo $! >/var/$name.pid
[ "$*" != 'restart etcd' ] || until grep -q 'ready to serve client' /var/log/etcd.log; do sleep 0.1; done
`

/** The arguments are a directory for the server's files, the checkout and Node. cat waits for the test's end. */
const BOOT = `cd "$1"
mkdir -p etc/default etc/systemd/system opt/milena
printf 'root:x:0:0::/:/bin/sh\\netcd:x:900:900::/:/bin/false\\n' > etc/passwd
printf 'root:x:0:\\netcd:x:900:\\n' > etc/group
echo 'hosts: files' > etc/nsswitch.conf
cp /etc/hosts etc/
echo 'USERGROUPS_ENAB yes' > etc/login.defs
touch bin/node
mount --bind "$2" opt/milena
mount --bind "$3" bin/node
mount --rbind bin /usr/local/bin
mount --rbind opt /opt
mount --bind etc /etc
mount -t tmpfs -o size=4g,mode=755 none /var
mkdir /var/lib /var/log /var/cache
echo booted
exec cat`

/** Writes `ssh` to `bin`, and makes the names resolve. */
export async function startSshServers(names: readonly string[], checkout: string, scratch: string, bin: string) {
  const network = await PrivateNetwork.create()
  const machines = await Promise.all(names.map(() => network.addMachine()))
  const hosts = machines.map(({ address }, at) => `${address} ${names[at]}\n`)
  writeFileSync(join(scratch, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`)
  await run('mount', ['--bind', join(scratch, 'hosts'), '/etc/hosts'])
  const cases = machines.map(async ({ prefix: [command = '', ...prefix] }, at) => {
    const root = join(scratch, names[at]!)
    mkdirSync(join(root, 'bin'), { recursive: true })
    writeFileSync(join(root, 'bin', 'systemctl'), SYSTEMCTL, { mode: 0o755 })
    const isolated = ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc']
    const boot = ['sh', '-ec', BOOT, 'boot', root, checkout, process.execPath]
    const holder = spawn(command, [...prefix, ...isolated, ...boot], { stdio: ['pipe', 'pipe', 'inherit'] })
    const [said] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')])
    // Without its own /etc, a server's commands would change this machine.
    assert.equal(String(said), 'booted\n')
    const ns = `/proc/${holder.pid}/ns`
    return `root@${names[at]}) enter='--net=${ns}/net --mount=${ns}/mnt --pid=${ns}/pid_for_children' ;;`
  })
  const ssh = [
    '#!/bin/sh',
    `case $1 in ${(await Promise.all(cases)).join('\n')} *) exit 255 ;; esac`,
    'shift',
    `exec nsenter $enter env -i PATH=${PATH} sh -c "$*"`,
  ]
  writeFileSync(join(bin, 'ssh'), `${ssh.join('\n')}\n`, { mode: 0o755 })
}
