// Bundles the console. scripts/build.mjs replaces this module by its result, so only a broker that runs from the source
// calls it, at the first request for the console. Plain JavaScript, because the build runs on any Node.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build } from 'esbuild'

const folder = dirname(fileURLToPath(import.meta.url))

/** The libraries in the bundle, whose licences ask to be passed on with it. */
const LIBRARIES = ['preact', '@preact/signals', '@preact/signals-core', 'uplot']

export async function bundleConsole() {
  const { outputFiles } = await build({
    absWorkingDir: folder,
    entryPoints: [
      { in: 'main.tsx', out: 'main' },
      { in: 'styles/main.css', out: 'main' },
    ],
    outdir: 'out',
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox128', 'safari17.5'],
    legalComments: 'none',
    write: false,
    logLevel: 'warning',
  })
  const licenseOf = (name) => `${name}\n\n${readFileSync(join(folder, '..', 'node_modules', name, 'LICENSE'), 'utf8')}`
  const files = [
    ...outputFiles.map(({ path, contents }) => [basename(path), contents]),
    ...['index.html', 'icon.svg'].map((name) => [name, readFileSync(join(folder, name))]),
    ['licenses.txt', LIBRARIES.map(licenseOf).join('\n\n')],
  ]
  return files.map(([name, contents]) => ({
    name,
    hash: createHash('sha256').update(contents).digest('hex').slice(0, 20),
    gzipBase64: gzipSync(contents).toString('base64'),
  }))
}
