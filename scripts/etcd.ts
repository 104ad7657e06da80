// Builds the etcd that the archives and the image contain. etcd/go.mod names its version, and Go checks every module
// against its checksum in etcd/go.sum. A build takes some minutes, so it is kept in ~/.cache/milena or MILENA_CACHE.
//
//   node scripts/etcd.ts      prints the path of the program for this machine
//
// To update etcd, run `go get go.etcd.io/etcd/server/v3@vVERSION toolchain@patch` in scripts/etcd.

import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'

const MODULE = join(import.meta.dirname, 'etcd')
const PACKAGE = 'go.etcd.io/etcd/server/v3'
/** Where Go's name of a system or CPU differs from Node's. */
const GO_NAMES: Readonly<Record<string, string>> = { x64: 'amd64', win32: 'windows' }
const LEGAL_FILE = /^(licen[cs]e|copying|notice|patents)(\.(txt|md))?$/i

type Go = (...words: string[]) => string

/** Returns the paths of the program, and of a file with the licences of all that is linked into it. */
export function buildEtcd(os: string = process.platform, cpu: string = process.arch) {
  const go = goFor(os, cpu)
  const inputs = createHash('sha256').update(go('env', 'GOVERSION'))
  for (const path of [import.meta.filename, join(MODULE, 'go.mod'), join(MODULE, 'go.sum')]) {
    inputs.update(readFileSync(path))
  }
  const cache = process.env['MILENA_CACHE'] ?? join(homedir(), '.cache', 'milena')
  const folder = resolve(cache, `etcd-${os}-${cpu}-${inputs.digest('hex').slice(0, 12)}`)
  const filesIn = (parent: string) => ({
    program: join(parent, os === 'win32' ? 'etcd.exe' : 'etcd'),
    licences: join(parent, 'etcd.license'),
  })
  if (existsSync(folder)) return filesIn(folder)

  process.stderr.write(`Building etcd for ${os} on ${cpu}, which takes some minutes the first time.\n`)
  mkdirSync(cache, { recursive: true })
  const draft = mkdtempSync(`${folder}-`)
  try {
    const { program, licences } = filesIn(draft)
    go('build', '-mod=readonly', '-trimpath', '-buildvcs=false', '-ldflags=-s -w', '-o', program, PACKAGE)
    writeFileSync(licences, licencesOf(go))
    chmodSync(draft, 0o755)
    renameSync(draft, folder)
  } catch (error) {
    // Another process may have finished the same build meanwhile.
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return filesIn(folder)
}

/** Without cgo the program is static, so it runs with any C library. */
function goFor(os: string, cpu: string): Go {
  const target = { GOOS: GO_NAMES[os] ?? os, GOARCH: GO_NAMES[cpu] ?? cpu, GOAMD64: 'v1', GOARM64: 'v8.0' }
  const env = { ...process.env, ...target, CGO_ENABLED: '0', GOWORK: 'off' }
  return (...words) => {
    const { error, status, stdout, stderr } = spawnSync('go', words, { cwd: MODULE, env, encoding: 'utf8' })
    if (error) throw new Error(`etcd is built with Go, which cannot run (${error.message}); see https://go.dev/dl/`)
    if (status !== 0) throw new Error(`go ${words[0]} has failed for etcd:\n${stderr}`)
    return stdout.trim()
  }
}

/** A package may have a licence besides that of its module, so every folder between the two is read. */
function licencesOf(go: Go): string {
  const format = '{{if .Module}}{{.Module.Path}} {{.Module.Version}}\t{{.Module.Dir}}\t{{.Dir}}{{end}}'
  const texts = new Map<string, Set<string>>()
  for (const line of go('list', '-deps', '-f', format, PACKAGE).split('\n').sort()) {
    const [module, root, folder] = line.split('\t') as [string, string, string]
    // Some distributions move Go's own licence out of its folder, but the Go project's modules have the same one.
    const title = module.startsWith('golang.org/x/sys ') ? `${module}, and ${go('env', 'GOVERSION')} itself` : module
    const found = texts.get(title) ?? new Set()
    for (let at = folder; at.startsWith(root); at = dirname(at)) {
      const names = readdirSync(at).filter((name) => LEGAL_FILE.test(name))
      for (const name of names.sort()) found.add(readFileSync(join(at, name), 'utf8').trimEnd())
    }
    if (found.size === 0) throw new Error(`${module} is linked into etcd, but has no licence file`)
    texts.set(title, found)
  }
  return [...texts].map(([title, found]) => `${[title, ...found].join('\n\n')}\n`).join(`\n${'='.repeat(80)}\n`)
}

if (import.meta.main) process.stdout.write(`${buildEtcd().program}\n`)
