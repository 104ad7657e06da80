// Which way imports point. In each list a folder may import only the folders before it, and folders that share a line
// do not import each other.

import { isWithin, type Rule } from './rules.ts'
import { importsOf, type SourceFile } from './source-files.ts'

/** By the parent folder. */
const ORDERS: Readonly<Record<string, readonly string[]>> = {
  '': ['host protocol', 'storage client', 'broker', 'service', 'console cli'],
  'broker/': [
    'metadata',
    'config',
    'network',
    'controller',
    'replication',
    'coordinator',
    'data',
    'security',
    'delivery',
    'metrics',
    'api',
    'assembly',
  ],
  'service/': ['shares messages', 'identity', 'keys', 'queues instances', 'monitoring', 'http', 'api'],
}

/** Imports against the order, as `[importer, imported]`. Each is a folder or a file. */
const EXCEPTIONS: readonly (readonly [string, string])[] = [
  // The assembly starts the service.
  ['broker/assembly', 'service'],
  // The service serves the console's files.
  ['service/api/console', 'console/bundle.mjs'],
  ['service/identity', 'service/http'],
  ['service/instances', 'service/api'],
  ['service/instances', 'service/http'],
  ['service/keys', 'service/api'],
  ['service/keys', 'service/http'],
]

function isAgainstOrder(path: string, target: string): boolean {
  return Object.entries(ORDERS).some(([parent, order]) => {
    const folderOf = (of: string) => (of.startsWith(parent) ? of.slice(parent.length).split('/')[0]! : '')
    const placeOf = (of: string) => order.findIndex((line) => line.split(' ').includes(folderOf(of)))
    return folderOf(path) !== folderOf(target) && placeOf(path) >= 0 && placeOf(target) >= placeOf(path)
  })
}

function importsAgainstOrder(file: SourceFile) {
  return importsOf(file)
    .filter(({ target }) => /\.(tsx?|mjs)$/.test(target) && isAgainstOrder(file.path, target))
    .map(({ target, line }) => {
      const exception = EXCEPTIONS.find(([from, to]) => isWithin(file.path, from) && isWithin(target, to))
      return { target, line, exception }
    })
}

export const importOrder: Rule = (file) =>
  importsAgainstOrder(file)
    .filter(({ exception }) => exception === undefined)
    .map(({ target, line }) => `${file.path}:${line}: ${target} is not below this folder`)

export function unusedExceptions(files: readonly SourceFile[]): string[] {
  const used = new Set(files.flatMap(importsAgainstOrder).map(({ exception }) => exception))
  return EXCEPTIONS.filter((exception) => !used.has(exception)).map((exception) => exception.join(' → '))
}
