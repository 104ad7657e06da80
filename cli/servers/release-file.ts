// Reads the archive of a release, which is for one CPU and has Node inside.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createGunzip } from 'node:zlib'
import { tryJson } from '../../protocol/json.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { accessing } from '../init/private-files.ts'

/** Each CPU's name in `uname -m`, and its number in the header of an ELF program. */
export const CPUS = { x64: { machine: 'x86_64', elf: 62 }, arm64: { machine: 'aarch64', elf: 183 } } as const
export type Cpu = keyof typeof CPUS
export const CPU_NAMES = Object.keys(CPUS) as Cpu[]

const ELF_MACHINE_POSITION = 18
const BLOCK_SIZE = 512
/** Enough for package.json. */
const HEAD_SIZE = 64 * 1024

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
  const heads = await headsOf(bytes, ['package.json', 'dist/cli/milena.js', 'node/bin/node']).catch((error: Error) => {
    throw new CommandFailure(`${path} is not a complete gzip file: ${error.message}`, ExitCode.FAILED, hint)
  })
  const version = tryJson(heads.get('package.json')?.toString() ?? '')?.version
  if (typeof version !== 'string' || !heads.has('dist/cli/milena.js')) {
    throw new CommandFailure(`${path} is not a release of Milena`, ExitCode.FAILED, hint)
  }
  const node = heads.get('node/bin/node')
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

/** The first bytes of the files with these paths below the top folder of a compressed tar archive. */
async function headsOf(bytes: Buffer, paths: readonly string[]): Promise<Map<string, Buffer>> {
  const heads = new Map<string, Buffer>()
  let pending = Buffer.alloc(0)
  /** Of the next header in `pending`. It may lie beyond the end. */
  let position = 0
  const field = (start: number, end: number) =>
    pending.toString('latin1', position + start, position + end).split('\0')[0]!
  for await (const chunk of createGunzip({ chunkSize: 4 * HEAD_SIZE }).end(bytes)) {
    const passed = Math.min(position, pending.length)
    pending = Buffer.concat([pending.subarray(passed), chunk])
    position -= passed
    while (position + BLOCK_SIZE <= pending.length) {
      const size = Math.max(0, Number.parseInt(field(124, 136), 8) || 0)
      const end = position + BLOCK_SIZE + Math.min(size, HEAD_SIZE)
      if (end > pending.length) break
      const [, ...names] = `${field(345, 500)}/${field(0, 100)}`.split('/').filter((name) => name !== '')
      if (paths.includes(names.join('/'))) heads.set(names.join('/'), pending.subarray(position + BLOCK_SIZE, end))
      position += BLOCK_SIZE + Math.ceil(size / BLOCK_SIZE) * BLOCK_SIZE
    }
  }
  return heads
}
