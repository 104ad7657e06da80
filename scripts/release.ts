// `npm run release`: builds the files of a release in release/, or in the folder that is given. It publishes nothing.
//
//   milena-VERSION-linux-x64.tar.gz     the whole program with Node and etcd, which archive.ts describes
//   milena-VERSION-linux-arm64.tar.gz
//   milena-VERSION.tgz                  the npm package
//   milena-jobs-VERSION.tgz             its library for jobs, as a package without dependencies
//   helm/milena-VERSION.tgz             the Helm chart
//   SHA256SUMS                          for `sha256sum --check`
//
// With `--cpu x64`, it leaves out the other CPU's archive, whose etcd takes minutes to compile.
// For tests, `node scripts/release.ts --only x64 [FOLDER]` quickly builds the archive of one CPU and nothing else. It
// has the same files, but is compressed less.
//
// The package fixes its dependencies without a shrinkwrap, which npm ignores in a tarball and, from version 12 on,
// everywhere. Those in JavaScript are packed with it (`bundleDependencies`). The native ones differ by platform, so
// they are named by exact version.

import { execFileSync, execSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildArchive, CPUS } from './archive.ts'
import { buildEtcd } from './etcd.ts'
import { nodeWarning } from './platform-packages.ts'

const GZIP_LEVEL = { release: 6, quick: 1 }

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string' }, cpu: { type: 'string' } },
})
for (const [flag, cpu] of Object.entries(values)) {
  if (!CPUS.includes(cpu)) throw new Error(`--${flag} takes ${CPUS.join(' or ')}`)
}
const chosenCpu = values.only ?? values.cpu
const cpus = chosenCpu === undefined ? CPUS : [chosenCpu]
const root = resolve(import.meta.dirname, '..')
const folder = resolve(positionals[0] ?? join(root, 'release'))
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

// Through a shell, because on Windows npm is a batch file.
const pack = (cwd: string, options = '') =>
  execSync(`npm pack --loglevel=warn ${options}`, {
    cwd,
    env: { ...process.env, npm_config_pack_destination: folder },
    stdio: ['ignore', 'ignore', 'inherit'],
  })
// The variable keeps macOS's attributes out.
const tar = (...args: string[]) =>
  execFileSync('tar', args, { cwd: folder, env: { ...process.env, COPYFILE_DISABLE: '1' }, stdio: 'inherit' })

/** Also builds dist/. */
function buildPackage(): string {
  const file = `milena-${version}.tgz`
  // The build removes only its own chunks, so the declarations of deleted source files would be packed.
  for (const path of globSync('dist/**/*.d.ts', { cwd: root })) rmSync(join(root, path))
  pack(root)
  // Only an installation from git needs `prepare`, and npm warns of every package that has it.
  const unpacked = mkdtempSync(join(folder, 'unpacked-'))
  try {
    tar('-xzf', file, '-C', unpacked)
    const path = join(unpacked, 'package', 'package.json')
    const manifest = JSON.parse(readFileSync(path, 'utf8'))
    delete manifest.scripts.prepare
    writeFileSync(path, `${JSON.stringify(manifest, null, 2)}\n`)
    pack(join(unpacked, 'package'), '--ignore-scripts')
  } finally {
    rmSync(unpacked, { recursive: true })
  }
  return file
}

/** Follows `buildPackage`. */
function buildJobsPackage(): string {
  pack(join(root, 'dist', 'jobs'))
  return `milena-jobs-${version}.tgz`
}

/** A packed chart is only an archive of its folder, so Helm is not needed. */
function buildChart(): string {
  const charts = join(root, 'deploy', 'helm')
  const chartVersion = /^version: (.*)$/m.exec(readFileSync(join(charts, 'milena', 'Chart.yaml'), 'utf8'))?.[1]
  if (chartVersion !== version) throw new Error(`package.json has version ${version}, but Chart.yaml ${chartVersion}`)
  const file = `helm/milena-${version}.tgz`
  mkdirSync(join(folder, 'helm'), { recursive: true })
  tar('--numeric-owner', '-czf', file, '-C', charts, 'milena')
  return file
}

async function buildAll(): Promise<string[]> {
  const chart = buildChart()
  const npmPackages = [buildPackage(), buildJobsPackage()]
  const archives = await Promise.all(cpus.map((cpu) => buildArchive(folder, cpu, GZIP_LEVEL.release)))
  return [...archives, ...npmPackages, chart]
}

async function buildOnly(cpu: string): Promise<string[]> {
  execFileSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--package'], { stdio: 'inherit' })
  return [await buildArchive(folder, cpu, GZIP_LEVEL.quick)]
}

// This comes first, so that a machine without Go keeps the files of its last release.
for (const cpu of cpus) buildEtcd('linux', cpu)
mkdirSync(folder, { recursive: true })
const earlier = globSync(['SHA256SUMS', '{.,helm}/milena-*.tgz', 'milena-*-linux-*.tar.gz'], { cwd: folder })
for (const file of earlier) rmSync(join(folder, file))
const files = await (values.only === undefined ? buildAll() : buildOnly(values.only))

const sha256Of = (file: string) =>
  createHash('sha256')
    .update(readFileSync(join(folder, file)))
    .digest('hex')
const sums = files.map((file) => `${sha256Of(file)}  ${file}\n`).join('')
writeFileSync(join(folder, 'SHA256SUMS'), sums)
process.stdout.write(`${folder}:\n${sums}`)
const warning = values.only === undefined ? await nodeWarning() : null
if (warning !== null) process.stderr.write(`Warning: ${warning}\n`)
