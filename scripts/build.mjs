// Bundles the source into dist/, which `npm start` runs and npm publishes. Node spends time and memory per module
// rather than per byte, so a bundle starts faster and idles smaller. See docs/internals/decisions/start-up.md.
//
// ensure-built.mjs runs this script when the source has changed. Files are replaced atomically and only if they differ,
// so a broker that starts during a build never reads a partial file.
//
//   dist/cli/milena.js             the command
//   dist/cli/program.cjs           its client commands
//   dist/broker/index.js           the library
//   dist/jobs/index.js, index.cjs  the library for jobs and their workers
//   dist/chunks/                   the code that both share, and the parts that are loaded on first use
//   dist/chunks/schema-tasks.cjs   what runs in the thread for schemas
//   dist/chunks/*.license          the licences of the packages that are part of the bundle, the console's among them
//
// With --package, it also builds the library as CommonJS with matching types. Jest needs that, because by default it
// cannot load ES modules.
//
//   dist/broker/index.cjs, index.d.cts
//   dist/jobs/index.d.cts
//   dist/jobs/package.json         makes that folder the package milena-jobs

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gunzipSync } from 'node:zlib'
import { build } from 'esbuild'
import { bundleConsole } from '../console/bundle.mjs'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
const dist = join(root, 'dist')
const chunks = join(dist, 'chunks')

/** TypeBox is about 700 ES modules: slow to load one by one, and out of reach for the CommonJS build under Jest. */
const bundleTypeBox = {
  name: 'bundle-typebox',
  setup: (build) =>
    build.onResolve({ filter: /^typebox($|\/)/ }, ({ path }) => ({
      path: fileURLToPath(import.meta.resolve(path)),
      sideEffects: false,
    })),
}

/** The console's files become data in a chunk of their own, so serving them needs neither a path nor esbuild. */
const consoleFiles = bundleConsole().catch((error) => {
  if (error.errors === undefined) throw error
  process.exit(1) // esbuild has printed its errors
})
const embedConsole = {
  name: 'embed-console',
  setup: (build) =>
    build.onLoad({ filter: /console[\\/]bundle\.mjs$/ }, async () => ({
      contents: `export const bundleConsole = async () => ${JSON.stringify(await consoleFiles)}`,
    })),
}

/**
 * The client commands are bundled apart. Each of their lazy modules would otherwise cut the broker's chunks into
 * smaller ones, and both would start slower.
 */
const requireProgram = {
  name: 'require-program',
  setup: (build) =>
    build.onLoad({ filter: /cli[\\/]program\.ts$/ }, () => ({
      contents: `import { createRequire } from 'node:module'
        export const { runClientCommand, printHelp } = createRequire(import.meta.url)('../cli/program.cjs')`,
    })),
}

/**
 * esbuild makes a chunk for each set of entry points that share a module, so every lazy part of the broker would cut
 * the core into more files. If each imports the whole core, which is loaded before it anyway, the core stays one chunk.
 */
const keepCoreWhole = {
  name: 'keep-core-whole',
  setup(build) {
    build.onResolve({ filter: /^\..*\.ts$/ }, ({ kind, importer, path, resolveDir }) =>
      kind === 'dynamic-import' && !importer.startsWith(join(root, 'cli', sep))
        ? { namespace: 'lazy', path: relative(root, join(resolveDir, path)) }
        : undefined,
    )
    build.onLoad({ filter: /./, namespace: 'lazy' }, ({ path }) => ({
      contents: `import './broker/assembly/assembly.ts'; export * from ${JSON.stringify(`./${path}`)}`,
      resolveDir: root,
    }))
  },
}

const options = {
  absWorkingDir: root,
  outdir: dist,
  bundle: true,
  packages: 'external',
  plugins: [bundleTypeBox, embedConsole],
  platform: 'node',
  target: 'node26',
  legalComments: 'none',
  write: false,
  logLevel: 'warning',
}

/**
 * V8 keeps a source for good, and with twice the bytes if a single character needs them. In strings esbuild has none,
 * in comments and regular expressions it leaves them.
 */
const ascii = (text) =>
  text.replace(/[^\0-\x7f]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)

/** In CommonJS a lazy module stays lazy within one file, and so do the modules of Node.js that it imports. */
const commonJs = {
  outExtension: { '.js': '.cjs' },
  format: 'cjs',
  supported: { 'dynamic-import': false },
  define: { 'import.meta.url': '__filename' },
}

const programBuild = build({
  ...options,
  ...commonJs,
  entryPoints: { 'cli/program': 'cli/program.ts' },
  alias: Object.fromEntries(['commander', 'tar'].map((name) => [name, fileURLToPath(import.meta.resolve(name))])),
})
const threadBuild = build({
  ...options,
  ...commonJs,
  entryPoints: { 'chunks/schema-tasks': 'client/registry/schema-tasks.ts' },
})
const brokerBuild = build({
  ...options,
  plugins: [...options.plugins, requireProgram, keepCoreWhole],
  entryPoints: ['cli/milena.mjs', 'broker/index.ts'],
  chunkNames: 'chunks/[name]-[hash]',
  splitting: true,
  format: 'esm',
  sourcemap: 'linked',
  sourcesContent: false,
})
const jobsBuilds = [{ format: 'esm' }, commonJs].map((format) =>
  build({ ...options, ...format, entryPoints: { 'jobs/index': 'jobs/index.ts' } }),
)
const builds = [programBuild, threadBuild, brokerBuild, ...jobsBuilds]
const results = await Promise.all(builds).catch(() => process.exit(1)) // said by then
const licenses = Object.entries({ typebox: '../license', commander: 'LICENSE', tar: '../../LICENSE.md' }).map(
  ([name, file]) => ({
    path: join(chunks, `${name}.license`),
    text: readFileSync(new URL(file, import.meta.resolve(name)), 'utf8'),
  }),
)
const { gzipBase64 } = (await consoleFiles).find(({ name }) => name === 'licenses.txt')
licenses.push({ path: join(chunks, 'console.license'), text: String(gunzipSync(Buffer.from(gzipBase64, 'base64'))) })
const outputFiles = [...results.flatMap((result) => result.outputFiles), ...licenses]

for (const { path, text } of outputFiles) {
  const contents = ascii(text)
  if (existsSync(path) && readFileSync(path, 'utf8') === contents) continue
  mkdirSync(dirname(path), { recursive: true })
  const whole = join(dist, `${process.pid}.part`)
  writeFileSync(whole, contents, { mode: contents.startsWith('#!') ? 0o755 : 0o644 })
  renameSync(whole, path)
}
const built = new Set(outputFiles.map(({ path }) => path))
for (const name of readdirSync(chunks)) {
  if (!built.has(join(chunks, name))) rmSync(join(chunks, name), { force: true })
}

if (process.argv.includes('--package')) {
  await build({
    ...options,
    entryPoints: { 'broker/index': 'broker/index.ts' },
    ...commonJs,
    write: true,
  }).catch(() => process.exit(1))
  for (const folder of ['broker', 'jobs']) writeFileSync(join(dist, folder, 'index.d.cts'), commonJsTypes(folder))
  writeFileSync(join(dist, 'jobs', 'package.json'), jobsManifest())
  copyFileSync(join(root, 'LICENSE'), join(dist, 'jobs', 'LICENSE'))
  copyFileSync(join(root, 'jobs', 'README.md'), join(dist, 'jobs', 'README.md'))
}

/** The folder is packed as it is, so both packages have the same files. */
function jobsManifest() {
  const { version, license, type, private: isPrivate, engines } = JSON.parse(readFileSync(join(root, 'package.json')))
  const imported = { types: './index.d.ts', default: './index.js' }
  const required = { types: './index.d.cts', default: './index.cjs' }
  const manifest = {
    name: 'milena-jobs',
    version,
    description: "Sends and runs the jobs of Milena's queues",
    license,
    type,
    private: isPrivate,
    engines,
    main: required.default,
    types: imported.types,
    exports: { '.': { require: required, ...imported }, './package.json': './package.json' },
  }
  return `${JSON.stringify(manifest, null, 2)}\n`
}

/** A CommonJS declaration file cannot re-export values from an ES module, so each export is declared anew. */
function commonJsTypes(folder) {
  const read = (file) => readFileSync(join(root, folder, file), 'utf8')
  const lines = [
    `import type * as milena from ${JSON.stringify('./index.js')} with { 'resolution-mode': 'import' }`,
    '',
  ]
  for (const [, allAreTypes, list, file] of read('index.ts').matchAll(
    /^export (type )?\{([^}]*)\}(?: from .(.*).)?/gm,
  )) {
    for (const [, isType, name] of list.matchAll(/(type )?(?:\w+ as )?(\w+)/g)) {
      if (!allAreTypes && !isType) lines.push(`export declare const ${name}: typeof milena.${name}`)
      // A class is a value and a type. A function, whose name begins in lower case, is only a value.
      if (!/^[A-Z]/.test(name)) continue
      // The parameters of a generic type are plain, such as <Body = unknown, Result = unknown>.
      const parameters = (file && new RegExp(`^export \\w+ ${name}(<[^>]*>)`, 'm').exec(read(file))?.[1]) ?? ''
      lines.push(`export type ${name}${parameters} = milena.${name}${parameters.replaceAll(/ = [^,>]*/g, '')}`)
    }
  }
  return `${lines.join('\n')}\n`
}
