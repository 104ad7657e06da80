// Which way imports point. In each list a folder may import only the folders before it, and folders that share a line
// do not import each other.

import { isWithin, type Rule } from './rules.ts'
import { importsOf, linesWith, type SourceFile } from './source-files.ts'

/** By the parent folder. */
const ORDERS: Readonly<Record<string, readonly string[]>> = {
  '': ['host protocol schemas jobs', 'storage client', 'broker', 'service', 'console cli', 'deploy'],
  'broker/': [
    'metadata',
    'config',
    'network',
    'controller',
    'replication',
    'coordinator',
    'data',
    'security',
    'tiering',
    'delivery mirror',
    'metrics',
    'problems',
    'api',
    'assembly',
  ],
  'service/': ['shares messages registry', 'identity', 'keys', 'queues instances', 'monitoring', 'http', 'api'],
}

/** Imports against the order, as `[importer, imported]`. Each is a folder or a file. */
const EXCEPTIONS: readonly (readonly [string, string])[] = [
  // The assembly starts the service.
  ['broker/assembly', 'service'],
  // The service serves the console's files.
  ['service/api/console', 'console/bundle.mjs'],
]

/** All that a folder above the broker may import from it. Each is a folder or a file in broker/. */
const BROKER_INTERFACES: Readonly<Record<string, readonly string[]>> = {
  service: [
    'api/service-port.ts',
    // The data that the port's members take and return.
    'coordinator/catalog/entries.ts',
    'delivery/sessionless/calls.ts',
    'metadata/derived-topics.ts',
    'metadata/image.ts',
    // The port cannot export this, because only a node with TLS loads it.
    'security/tls/node-tls.ts',
    // The same holds for this, which reads the login for another cluster.
    'security/client-login/stored.ts',
  ],
  cli: [
    'assembly/broker.ts',
    'assembly/check.ts',
    'assembly/controller-login.ts',
    'assembly/move-from-etcd.ts',
    'assembly/move-from-kraft.ts',
    'assembly/options.ts',
    'assembly/recover-metadata.ts',
    'assembly/saved-voters.ts',
    'config',
    // The command and a waiting broker name the missing nodes in the same words.
    'controller/backends/move/move-record.ts',
    // The command reads a broker's listeners, credentials and audit log as the broker does.
    'network/listeners.ts',
    'security/audit/verify.ts',
    'security/client-login',
    'security/encryption/key-file.ts',
    'security/sasl/configured-client.ts',
    'security/sasl/jaas.ts',
    'security/tls/certificate-usage.ts',
    // The doctor and `milena backups` open the bucket as the broker does.
    'security/encryption/master-key.ts',
    'tiering/operations/point-browser.ts',
    'tiering/points/snapshot-store.ts',
    'tiering/open-store.ts',
  ],
  console: [],
}

export const brokerInterfaces: Rule = (file) => {
  const allowed = BROKER_INTERFACES[file.path.split('/')[0]!]
  if (allowed === undefined) return []
  return importsOf(file)
    .filter(({ target }) => isWithin(target, 'broker') && !allowed.some((one) => isWithin(target, `broker/${one}`)))
    .map(({ target, line }) => `${file.path}:${line}: ${target} is not in the broker's interface for this folder`)
}

/** Applications load the library for jobs without the broker. */
export const jobsStandAlone: Rule = (file) =>
  isWithin(file.path, 'jobs')
    ? importsOf(file)
        .filter(({ target }) => !target.startsWith('node:') && !isWithin(target, 'jobs'))
        .map(({ target, line }) => `${file.path}:${line}: ${target} is not one of Node's modules`)
    : []

/** The error class of routes, DMS's codes, and statuses in code or in prose. */
const HTTP_TERMS = /\b(ApiFailure|DMS_ERROR|10[25]\d{5}|40[04]\d{3}|(an?|HTTP|status:?|status ===) (40\d|429|50[37]))\b/

/** The logic below the APIs throws reasons, so that any API can use it. */
export const httpOnlyInApis: Rule = ({ path, text }) =>
  isWithin(path, 'service') && !['service/http', 'service/api'].some((one) => isWithin(path, one))
    ? linesWith(text, HTTP_TERMS).map((line) => `${path}:${line}: only an API names an HTTP status or a DMS code`)
    : []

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
