// Builds the files that the image adds to its base:   node deploy/image/build.mjs DIRECTORY
//
//   DIRECTORY/bin      for /usr/local/bin: the Node that runs this script, and the scripts in bin/
//   DIRECTORY/lib      for /usr/lib: the library that Node needs and Debian's slim image lacks
//   DIRECTORY/milena   for /opt/milena: the command, the image's own programs, and the packages that they load

import { copyFileSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { build, transform } from 'esbuild'

const here = import.meta.dirname
const repository = resolve(here, '../..')
if (process.argv.length !== 3) throw new Error('usage: node deploy/image/build.mjs DIRECTORY')
const bin = resolve(process.argv[2], 'bin')
const lib = resolve(process.argv[2], 'lib')
const milena = resolve(process.argv[2], 'milena')

const LIBATOMIC = 'libatomic.so.1'
const LIBATOMIC_LICENCE = '/usr/share/doc/libatomic1/copyright'
const PROTOBUF = 'node_modules/@bufbuild/protobuf'
/** Of these packages, only the licences and the listed paths are copied. */
const USED_PATHS = {
  'node_modules/node-forge': ['package.json', 'lib'],
  'node_modules/jks-js': ['package.json', 'lib'],
  'node_modules/jks-js/node_modules/node-forge': ['package.json', 'lib'],
  'node_modules/find-my-way': ['package.json', 'index.js', 'lib'],
  'node_modules/croner': ['package.json', 'dist/croner.js', 'dist/croner.cjs'],
  'node_modules/re2js': ['package.json', 'build/index.js', 'build/index.cjs'],
  'node_modules/yaml': ['package.json', 'dist'],
  [PROTOBUF]: ['package.json', 'dist/esm'],
}
const UNUSED_FILE = /\.(map|[cm]?ts|md)$/
const isLicence = (path) => /^(licen[cs]e|notice)/i.test(basename(path))

function copy(path) {
  const filter = (file) => isLicence(file) || !UNUSED_FILE.test(file)
  cpSync(join(repository, path), join(milena, path), { recursive: true, dereference: true, filter })
}

function copyPackages() {
  const { packages } = JSON.parse(readFileSync(join(repository, 'package-lock.json'), 'utf8'))
  // npm installs the native packages for both C libraries.
  const otherLibrary = process.report.getReport().header.glibcVersionRuntime ? '-musl' : '-gnu'
  for (const [path, { dev, optional }] of Object.entries(packages)) {
    const folder = join(repository, path)
    if (path === '' || dev || (optional && (!existsSync(folder) || path.endsWith(otherLibrary)))) continue
    const parts = USED_PATHS[path]?.concat(readdirSync(folder).filter(isLicence)) ?? ['.']
    for (const part of parts) copy(join(path, part))
  }
}

/** The package has all its code twice. The image's Node can also `require` the ES modules. */
function useOnlyModules(path) {
  const manifest = join(milena, path, 'package.json')
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replaceAll('/dist/cjs/', '/dist/esm/'))
}

/** Names stay, so stack traces can still be read. */
const COMPACT = { minifyWhitespace: true, lineLimit: 120 }

/** A fifth of the bundles is indentation and comments. */
async function compact(folder) {
  for (const name of readdirSync(join(milena, folder)).filter((one) => /\.c?js$/.test(one))) {
    const file = join(milena, folder, name)
    writeFileSync(file, (await transform(readFileSync(file, 'utf8'), COMPACT)).code)
  }
}

function copyPrograms() {
  mkdirSync(bin, { recursive: true })
  copyFileSync(process.execPath, join(bin, 'node'))
  const nodeLicence = resolve(process.execPath, '../../LICENSE')
  if (existsSync(nodeLicence)) copyFileSync(nodeLicence, join(milena, 'node.license'))
  for (const name of readdirSync(join(here, 'bin'))) {
    // A checkout on Windows may have carriage returns, and has no execute permission.
    const text = readFileSync(join(here, 'bin', name), 'utf8').replaceAll('\r', '')
    writeFileSync(join(bin, name), text, { mode: 0o755 })
  }
}

/** Some builds of Node do not load libatomic. */
function copyLibraries() {
  mkdirSync(lib, { recursive: true })
  const loaded = process.report.getReport().sharedObjects.find((path) => basename(path) === LIBATOMIC)
  if (loaded === undefined) return
  copyFileSync(loaded, join(lib, LIBATOMIC))
  if (existsSync(LIBATOMIC_LICENCE)) copyFileSync(LIBATOMIC_LICENCE, join(milena, 'libatomic.license'))
}

await import('../../scripts/build.mjs')
for (const path of ['package.json', 'LICENSE', 'dist/cli', 'dist/chunks']) copy(path)
for (const folder of ['dist/cli', 'dist/chunks']) await compact(folder)
copyPackages()
useOnlyModules(PROTOBUF)
copyPrograms()
copyLibraries()
await build({
  entryPoints: ['start', 'health', 'kafka-topics', 'cluster-tools', 'node-command'].map((name) =>
    join(here, `${name}.ts`),
  ),
  outdir: join(milena, 'dist/image'),
  bundle: true,
  splitting: true,
  ...COMPACT,
  packages: 'external',
  platform: 'node',
  format: 'esm',
  logLevel: 'warning',
})
