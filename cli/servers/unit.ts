// A node's unit of systemd. A unit that a server has is kept, because the operator may have edited it.
//
// The unit runs `node` from a search path that begins inside the release, so it need not change with the release.

import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { accessing } from '../init/private-files.ts'
import { packageRoot } from '../version.ts'
import { printing, type SshConnection } from './ssh.ts'

const UNIT = '/etc/systemd/system/milena.service'
export const DROP_INS = `${UNIT}.d`
const OWN_NODE = '/opt/milena/node/bin'
const SEARCH_PATH = `${OWN_NODE}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`

/** A script that replaces a public file atomically and durably. */
export function replacing(path: string, text: string): string {
  const folder = posix.dirname(path)
  return `umask 022; mkdir -p ${folder}; ${printing(text)} > ${path}.new
    sync ${path}.new; mv ${path}.new ${path}; sync ${folder} ${folder}/..`
}

/** Does nothing if the server has the unit. */
export async function installUnit(server: SshConnection): Promise<void> {
  const path = join(packageRoot() ?? '.', 'deploy/systemd/milena.service')
  const unit = accessing(path, () => readFileSync(path, 'latin1'))
  await server.run(`if systemctl cat milena >/dev/null 2>&1; then exit; fi
    ${replacing(UNIT, unit)}; systemctl daemon-reload`)
}

/** A command whose output `isRunning` reads. */
export const SHOW_STATE = 'systemctl show -p ActiveState milena || true'

/** Between an exit and the next attempt, the unit is only activating. */
export const isRunning = (printed: string): boolean => /^ActiveState=active$/m.test(printed)

/**
 * systemd ignores ExecSearchPath before version 250, so there the command gets the search path. Resolves to the path of
 * another Node, if the operator's command names one.
 */
export async function preferOwnNode(server: SshConnection): Promise<string | undefined> {
  const command = await server.run(`systemctl daemon-reload
    if ! systemctl show -p ExecSearchPath milena | grep -q ${OWN_NODE} && grep -qs '^ExecStart=node ' ${UNIT}; then
      cp -p ${UNIT} ${UNIT}.new
      sed -i 's|^ExecStart=node |ExecStart=/usr/bin/env PATH=${SEARCH_PATH} node |' ${UNIT}.new
      sync ${UNIT}.new; mv ${UNIT}.new ${UNIT}; sync ${posix.dirname(UNIT)}; systemctl daemon-reload
    fi
    systemctl show -p ExecStart milena`)
  const path = /path=(\/\S*\/node) /.exec(command)?.[1]
  return path?.startsWith(OWN_NODE) ? undefined : path
}
