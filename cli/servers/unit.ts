// The units of systemd. A unit that a server has is kept, because the operator may have edited it.
//
// A node's unit runs `node` from a search path that begins inside the release. It therefore suits an archive and the
// npm package alike, and need not change at the same moment as the release.

import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { Program } from '../init/plan.ts'
import { accessing } from '../init/private-files.ts'
import { packageRoot } from '../version.ts'
import { printing, type SshConnection } from './ssh.ts'

const UNITS = '/etc/systemd/system'
const UNIT = `${UNITS}/milena.service`
export const DROP_INS = `${UNIT}.d`
const OWN_NODE = '/opt/milena/node/bin'
const SEARCH_PATH = `${OWN_NODE}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`

/** A script that replaces a public file atomically and durably. */
export function replacing(path: string, text: string): string {
  const folder = posix.dirname(path)
  return `umask 022; mkdir -p ${folder}; ${printing(text)} > ${path}.new
    sync ${path}.new; mv ${path}.new ${path}; sync ${folder} ${folder}/..`
}

/** Does nothing if the server has a unit of that name. */
export async function installUnit(server: SshConnection, name: string): Promise<void> {
  const path = join(packageRoot() ?? '.', `deploy/systemd/${name}.service`)
  const unit = accessing(path, () => readFileSync(path, 'latin1'))
  await server.run(`if systemctl cat ${name} >/dev/null 2>&1; then exit; fi
    ${replacing(`${UNITS}/${name}.service`, unit)}; systemctl daemon-reload`)
}

/** A command whose output `isRunning` reads. */
export const showState = (name: string): string => `systemctl show -p ActiveState -p SubState -p Result ${name} || true`

/**
 * A unit is activating between an exit and the next attempt. etcd also is until it has a quorum, and a start that has
 * timed out meanwhile is not its fault.
 */
export function isRunning(program: Program, printed: string): boolean {
  if (program === 'node' || !/^ActiveState=activating$/m.test(printed)) return /^ActiveState=active$/m.test(printed)
  return !/^SubState=.*auto-restart/m.test(printed) || /^Result=timeout$/m.test(printed)
}

/**
 * The units of release 0.6 and of Debian's package leave etcd stopped after a fatal error, such as a full disk. The
 * drop-in takes effect without a restart, and the operator's own drop-ins override it.
 */
export async function keepRestartingEtcd(server: SshConnection): Promise<void> {
  const text = '[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=5\nRestartPreventExitStatus=\n'
  await server.run(`if systemctl show etcd | grep -qxE 'Restart=on-abnormal|RestartPreventExitStatus=1'; then
      ${replacing(`${UNITS}/etcd.service.d/00-restart.conf`, text)}; systemctl daemon-reload
    fi`)
}

/**
 * Gives the search path to a unit that lacks it, as those of 0.5 and earlier do. systemd ignores ExecSearchPath before
 * version 250, so there the command gets it. Resolves to the path of another Node, if the operator's command names one.
 */
export async function preferOwnNode(server: SshConnection): Promise<string | undefined> {
  const command = await server.run(`if ! systemctl cat milena | grep -q '^ExecSearchPath=.*${OWN_NODE}'; then
      ${replacing(`${DROP_INS}/00-node.conf`, `[Service]\nExecSearchPath=${SEARCH_PATH}\n`)}
    fi
    systemctl daemon-reload
    if ! systemctl show -p ExecSearchPath milena | grep -q ${OWN_NODE} && grep -qs '^ExecStart=node ' ${UNIT}; then
      cp -p ${UNIT} ${UNIT}.new
      sed -i 's|^ExecStart=node |ExecStart=/usr/bin/env PATH=${SEARCH_PATH} node |' ${UNIT}.new
      sync ${UNIT}.new; mv ${UNIT}.new ${UNIT}; sync ${posix.dirname(UNIT)}; systemctl daemon-reload
    fi
    systemctl show -p ExecStart milena`)
  const path = /path=(\/\S*\/node) /.exec(command)?.[1]
  return path?.startsWith(OWN_NODE) ? undefined : path
}
