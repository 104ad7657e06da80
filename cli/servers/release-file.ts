// Reads the archive of a release, which is for one CPU and has Node inside.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { entries } from 'tar'
import { tryJson } from '../../protocol/json.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { accessing } from '../init/private-files.ts'

/** Each CPU's name in `uname -m`, and its number in the header of an ELF program. */
export const CPUS = { x64: { machine: 'x86_64', elf: 62 }, arm64: { machine: 'aarch64', elf: 183 } } as const
export type Cpu = keyof typeof CPUS
export const CPU_NAMES = Object.keys(CPUS) as Cpu[]

const ELF_MACHINE_POSITION = 18

export interface ReleaseFile {
  readonly path: string
  readonly bytes: Buffer
  readonly digest: string
  readonly version: string
  readonly cpu: Cpu
}

/** The content decides, because a file may have been renamed. Rejects with CommandFailure. */
export async function readReleaseFile(path: string): Promise<ReleaseFile> {
  const bytes = accessing(path, () => readFileSync(path))
  const hint = 'Name milena-VERSION-linux-CPU.tar.gz.'
  const files = await filesOf(bytes, ['package.json', 'dist/cli/milena.js', 'node/bin/node']).catch((error: Error) => {
    throw new CommandFailure(`${path} is not a complete archive: ${error.message}`, ExitCode.FAILED, hint)
  })
  const version = tryJson(files.get('package.json')?.toString() ?? '')?.version
  if (typeof version !== 'string' || !files.has('dist/cli/milena.js')) {
    throw new CommandFailure(`${path} is not a release of Milena`, ExitCode.FAILED, hint)
  }
  const node = files.get('node/bin/node')
  if (node === undefined)
    throw new CommandFailure(`${path} has no Node, so it cannot run on a server`, ExitCode.FAILED, hint)
  const cpu = CPU_NAMES.find((name) => CPUS[name].elf === node[ELF_MACHINE_POSITION])
  if (cpu === undefined) throw new CommandFailure(`${path} has a Node for an unknown CPU`)
  return { path, bytes, digest: createHash('sha256').update(bytes).digest('hex'), version, cpu }
}

/** The files of one installation. Rejects with CommandFailure. */
export async function readRelease(paths: readonly string[]): Promise<ReleaseFile[]> {
  const files: ReleaseFile[] = []
  for (const path of paths) {
    const file = await readReleaseFile(path)
    const other = files.find(({ version, cpu }) => version !== file.version || cpu === file.cpu)
    if (other !== undefined) {
      const hint = 'Name the files of one release, and at most one for each CPU.'
      throw new CommandFailure(`${other.path} and ${path} cannot be installed together`, ExitCode.FAILED, hint)
    }
    files.push(file)
  }
  return files
}

/** The files with these paths below the top folder of a tar archive. */
async function filesOf(bytes: Buffer, paths: readonly string[]): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>()
  for await (const entry of entries(bytes, { strict: true })) {
    const path = entry.path.slice(entry.path.indexOf('/') + 1)
    if (paths.includes(path)) files.set(path, Buffer.from(await entry.arrayBuffer()))
  }
  return files
}
