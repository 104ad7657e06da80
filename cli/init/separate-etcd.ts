// Refuses a cluster whose metadata is still in a separate etcd. Its nodes would lose that metadata if they got the
// properties of voters one at a time.

import { join } from 'node:path'
import { CommandFailure, ExitCode } from '../failure.ts'
import { shellWord } from '../output/escape.ts'
import { type Entries, entriesOf } from './entries.ts'
import type { Plan } from './plan.ts'
import type { PrivateFiles } from './private-files.ts'
import { settingsPath } from './settings.ts'

/** `milena servers move-from-etcd` of release 0.8 keeps this file in the directory until the metadata has moved. */
const UNFINISHED_MOVE = 'former-etcd.properties'

export const namesEtcd = (properties: Entries): boolean => Boolean(properties['milena.etcd.endpoints'])

/** What in a directory shows that its cluster has not moved; null if nothing does. */
export function signOfEtcd(files: PrivateFiles, { nodes }: Plan): string | null {
  const naming = nodes.map(settingsPath).find((path) => namesEtcd(entriesOf(path, files.read(path) ?? '')))
  if (naming !== undefined) return `${join(files.root, naming)} has milena.etcd.endpoints`
  return files.read(UNFINISHED_MOVE) === null ? null : 'its move is unfinished'
}

export function separateEtcdFailure(root: string, sign: string): CommandFailure {
  const directory = shellWord(root)
  const hint = `1. Open port 9094 between the servers.
2. With the milena of release 0.8, install 0.8 if the servers have an earlier release, and move the metadata:
     milena servers install ${directory} milena-0.8.0-linux-*.tar.gz
     milena servers move-from-etcd ${directory}
3. With this milena, upgrade the servers:
     milena servers install ${directory} ARCHIVE
For details, and for nodes that milena servers does not run, see docs/guides/upgrade.md.`
  return new CommandFailure(
    `the cluster must first move from its separate etcd to voters: ${sign}`,
    ExitCode.FAILED,
    hint,
  )
}
