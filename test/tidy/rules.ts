// The rules of the house that neither the compiler nor the linter knows. Each takes a file and answers what is wrong
// with it, as `path:line: reason`. (No enum and no namespace: tsc, erasableSyntaxOnly. No default export, no any:
// Biome.)

import { codeOf, importsOf, linesWith, type SourceFile } from './source-files.ts'

export type Rule = (file: SourceFile) => string[]

const base = ['host', 'protocol', 'broker/metadata', 'broker/config']
/** What the controller, the handlers and SASL share of SCRAM and delegation tokens. */
const credentials = ['client/connection/sasl/scram-keys.ts', 'broker/security/delegation-tokens.ts']
const jsonSource = 'client/records/json-source.ts'
const jsonParse = 'client/records/json-parse.ts'
const partitions = [...base, 'storage', 'broker/network/peers', 'broker/replication']
const dataPlane = [...partitions, 'broker/coordinator', 'broker/data/fetch', 'broker/data/produce']
const served = [
  ...dataPlane,
  'broker/replication/log-dirs',
  'broker/coordinator/catalog',
  'broker/security/encryption',
  'broker/delivery/share',
  'broker/delivery/sessionless',
  'broker/delivery/delay',
  'broker/network/quotas',
  'broker/metrics/telemetry',
  'broker/controller',
  ...credentials,
  'broker/security/logins.ts',
  'broker/security/sasl',
  'broker/security/acl',
  'broker/security/audit',
  'broker/security/tls',
]
const requestPath = ['host', 'protocol', 'broker/api/handlers', 'broker/network', 'broker/api/services.ts']

/**
 * Which way imports point: an area may import itself and what stands in its row. The longest prefix of a path is its
 * area. A request goes down this table from the end; nothing points back up.
 */
const arrows: Readonly<Record<string, readonly string[]>> = {
  host: [],
  protocol: [],
  console: [],
  storage: ['host', 'protocol'],
  'broker/network': ['host'],
  'broker/network/server-limits.ts': ['host', 'broker/network', 'broker/config'],
  'broker/network/listener-setup.ts': ['host', 'broker/network', 'broker/config'],
  'broker/metadata': ['host', 'protocol'],
  'broker/network/peers': ['host', 'protocol', 'broker/metadata'],
  'broker/config': ['host', 'protocol', 'storage', 'broker/metadata'],
  'broker/network/peers/clock': [...base, 'storage', 'broker/network/peers'],
  'broker/network/quotas': base,
  'broker/metrics/telemetry': base,
  'client/connection/sasl/scram-keys.ts': ['host'],
  'broker/security/delegation-tokens.ts': base,
  'broker/security/logins.ts': ['host', 'broker/network'],
  'broker/security/tls': [
    'host',
    'broker/security/logins.ts',
    'broker/config',
    'broker/network',
    'broker/network/listener-setup.ts',
  ],
  'broker/security/sasl': [
    ...base,
    ...credentials,
    'broker/network',
    'broker/network/listener-setup.ts',
    'broker/network/peers',
    'broker/security/logins.ts',
    'broker/security/tls',
  ],
  'broker/controller': [...base, ...credentials, 'storage', 'broker/network/quotas', 'broker/metrics/telemetry'],
  'broker/controller/backends/etcd': [...base, 'storage', 'broker/controller', 'broker/network/peers'],
  'broker/replication/log-dirs': [...base, 'storage'],
  'broker/replication/log-dirs/open-log-dirs.ts': [...base, 'storage', 'broker/controller'],
  'broker/replication': [...partitions, 'broker/replication/log-dirs', 'broker/network/quotas'],
  'broker/replication/health': partitions,
  'broker/data/fetch': partitions,
  'broker/coordinator': partitions,
  'broker/data/produce': [...partitions, 'broker/coordinator'],
  'broker/coordinator/catalog': [...partitions, 'broker/coordinator'],
  'broker/security/encryption': [...partitions, 'broker/coordinator/catalog'],
  'broker/delivery/delay': [
    ...dataPlane,
    'broker/metrics',
    'broker/delivery/share',
    'broker/coordinator/catalog',
    'broker/security/encryption',
  ],
  'broker/delivery/sessionless': [...dataPlane, 'broker/delivery/share'],
  'broker/delivery/share': [...dataPlane, 'broker/security/encryption'],
  'broker/security/audit': dataPlane,
  'broker/security/acl': [...base, 'broker/security/audit', 'broker/coordinator'],
  'broker/metrics': [
    ...partitions,
    'broker/network',
    'broker/metrics/telemetry',
    'broker/coordinator',
    'broker/security/logins.ts',
  ],
  'broker/metrics/endpoints': ['host', 'broker/network', 'broker/metrics'],
  'broker/api/services.ts': [...served, 'broker/metrics'],
  [jsonSource]: [],
  [jsonParse]: [jsonSource],
  client: [
    'host',
    'protocol',
    'broker/metadata',
    'broker/network/peers',
    'broker/security/sasl',
    ...credentials,
    jsonSource,
    jsonParse,
  ],
  service: [
    ...served,
    'client',
    jsonSource,
    jsonParse,
    'broker/api/services.ts',
    'broker/metrics',
    'broker/network',
    'broker/api/local-client',
  ],
  'broker/api/handlers': [...served, 'broker/api/services.ts'],
  'broker/api/served-call.ts': [...requestPath, 'broker/metrics', 'broker/network/quotas', 'broker/security/sasl'],
  'broker/api/dispatch.ts': [...requestPath, 'broker/api/served-call.ts'],
  'broker/api/local-client': [...served, ...requestPath, 'broker/api/dispatch.ts', 'client'],
  broker: [
    'broker/network/peers/clock',
    'broker/api/local-client',
    ...served,
    ...requestPath,
    'broker/replication/log-dirs/open-log-dirs.ts',
    'broker/network/server-limits.ts',
    'broker/network/listener-setup.ts',
    'broker/metrics',
    'broker/metrics/endpoints',
    'broker/replication/health',
    'broker/api/dispatch.ts',
    'broker/controller/backends/etcd',
    'service',
  ],
  cli: [
    'client',
    jsonSource,
    ...credentials,
    'broker/network/peers',
    'broker/security/sasl',
    'broker/security/tls',
    'protocol',
    'broker/metadata',
    'broker/security/audit',
    'host',
    'storage',
    'broker',
    'broker/config',
    'broker/network',
  ],
}

/**
 * The same within storage/. The resource limits, the read path and the group commit are common to all logs and know
 * none. A segment and a producer state know their own files. The journal knows logs by an interface. The fsync of one
 * log uses its segments, its leader epochs and the journal. A log is made of all these.
 */
const storageCommon = ['storage/limits', 'storage/read', 'storage/durability/commit']
const storageBase = [...storageCommon, 'storage/durability/sync-files.ts', 'storage/environment.ts']
const logFiles = [...storageBase, 'storage/segment', 'storage/durability/journal', 'storage/log/leader-epoch-cache.ts']
const storageParts = [...logFiles, 'storage/producers', 'storage/durability']
const storageArrows: Readonly<Record<string, readonly string[]>> = {
  'storage/limits': [],
  'storage/read': [],
  'storage/durability/commit': [],
  'storage/durability/sync-files.ts': [],
  'storage/environment.ts': storageCommon,
  'storage/segment': storageBase,
  'storage/producers': [...storageBase, 'storage/segment'],
  'storage/durability/journal': storageBase,
  'storage/log/leader-epoch-cache.ts': storageBase,
  'storage/durability': logFiles,
  'storage/log': storageParts,
  'storage/cleaner': [...storageParts, 'storage/log'],
  'storage/scrub': [...storageParts, 'storage/log', 'storage/cleaner'],
  'storage/directory': [...storageParts, 'storage/log'],
}

/**
 * The same among the coordinators, and within that of groups: what a shard holds lies lowest, then what kinds of groups
 * have in common, then the kinds, which do not know each other; but a consumer group may come from a classic one, and
 * become one. Above them lie the requests that any kind may meet, and the state machine.
 */
const coordinatorArrows: Readonly<Record<string, readonly string[]>> = {
  'broker/coordinator/runtime': [],
  'broker/coordinator/share': ['broker/coordinator/runtime'],
  'broker/coordinator/group/model': ['broker/coordinator/runtime'],
  'broker/coordinator/group/offsets': ['broker/coordinator/runtime', 'broker/coordinator/group/model'],
  'broker/coordinator/group/modern': ['broker/coordinator/runtime', 'broker/coordinator/group/model'],
  'broker/coordinator/group/classic': ['broker/coordinator/runtime', 'broker/coordinator/group/model'],
  'broker/coordinator/group/consumer': [
    'broker/coordinator/runtime',
    'broker/coordinator/group/model',
    'broker/coordinator/group/modern',
    'broker/coordinator/group/classic',
  ],
  'broker/coordinator/group/streams': [
    'broker/coordinator/runtime',
    'broker/coordinator/group/model',
    'broker/coordinator/group/modern',
  ],
  'broker/coordinator/group/share': [
    'broker/coordinator/runtime',
    'broker/coordinator/share',
    'broker/coordinator/group/model',
    'broker/coordinator/group/modern',
  ],
  'broker/coordinator/group': [
    'broker/coordinator/runtime',
    'broker/coordinator/group/model',
    'broker/coordinator/group/offsets',
    'broker/coordinator/group/modern',
    'broker/coordinator/group/classic',
    'broker/coordinator/group/consumer',
    'broker/coordinator/group/streams',
    'broker/coordinator/group/share',
  ],
  'broker/coordinator/transaction': [
    'broker/coordinator/runtime',
    'broker/coordinator/group',
    'broker/coordinator/group/offsets',
  ],
}

/** Packages, and `node:` modules outside host/real, cli, bench and test: who may import them. */
const modules: Readonly<Record<string, readonly string[]>> = {
  '@node-rs/crc32': ['protocol/records'],
  'crc-32/crc32c.js': ['protocol/records'],
  esbuild: ['cli/build.mjs', 'console/bundle.mjs', 'bench/load/preload.ts'],
  preact: ['console'],
  'preact/hooks': ['console'],
  '@preact/signals': ['console'],
  uplot: ['console/ui'],
  'playwright-core': ['test/console'],
  'axe-core': ['test/console'],
  commander: ['cli', 'test/release'],
  'find-my-way': ['service'],
  typebox: ['service', 'test'],
  'typebox/schema': ['service', 'test'],
  jose: ['broker/security/sasl', 'test'],
  'http-parser-js': ['broker/controller/backends/etcd', 'test/broker/controller/backends/etcd'],
  'lz4-napi': ['protocol/records'],
  'jks-js': ['broker/security/tls'],
  'node-forge': ['broker/security/tls', 'test'],
  re2js: ['broker/security/tls', 'broker/coordinator/group/consumer', 'broker/metrics/telemetry'],
  snappy: ['protocol/records'],
  'node:zlib': ['protocol/records', 'service/api/console'],
  'node:buffer': ['service', 'client/records'],
  'node:crypto': [
    'broker/security/audit',
    'broker/controller',
    'broker/security/encryption',
    'broker/security',
    'service',
    'host',
  ],
  'node:module': ['broker/security/tls', 'broker/metrics/telemetry', 'protocol/native-package.ts', 'protocol/records'],
  'node:path': ['storage', 'broker'],
  'node:url': ['broker/security/sasl'],
  kafkajs: ['test', 'bench'],
  '@platformatic/kafka': ['test', 'bench'],
  milena: ['test', 'bench'],
  tap: ['test'],
  'tap-parser': ['test'],
  tcompare: ['test'],
}

/** May use what the machine offers. */
const isRim = (path: string) => /^(host\/real|cli|console|bench|test|docs)\//.test(path)

const isWithin = (path: string, area: string) => path === area || path.startsWith(`${area}/`)

function areaIn(table: Readonly<Record<string, readonly string[]>>): (path: string) => string | undefined {
  const areas = Object.keys(table).sort((a, b) => b.length - a.length)
  return (path) => areas.find((area) => isWithin(path, area))
}

const areaOf = areaIn(arrows)
const storageAreaOf = areaIn(storageArrows)
const coordinatorAreaOf = areaIn(coordinatorArrows)

export const importArrows: Rule = (file) => {
  const from = areaOf(file.path)
  if (from === undefined) return []
  const allowed = arrows[from]!
  return importsOf(file).flatMap(({ target, line }) => {
    if (!target.includes('.ts') || !/^[a-z]+\//.test(target)) return []
    const to = areaOf(target)
    if (to !== undefined && (to === from || allowed.includes(to))) return []
    return [`${file.path}:${line}: ${from} must not import ${target}`]
  })
}

/** Within an area; what lies outside is importArrows' to judge. */
const layers =
  (areaOf: (path: string) => string | undefined, arrows: Readonly<Record<string, readonly string[]>>): Rule =>
  (file) => {
    const from = areaOf(file.path)
    if (from === undefined) return []
    return importsOf(file).flatMap(({ target, line }) => {
      const to = areaOf(target)
      if (to === undefined || to === from || arrows[from]!.includes(to)) return []
      return [`${file.path}:${line}: ${from} must not import ${target}`]
    })
  }

export const storageLayers = layers(storageAreaOf, storageArrows)
export const coordinatorLayers = layers(coordinatorAreaOf, coordinatorArrows)

/** Files that import each other, be it for a type: neither can be read before the other. */
export function circles(files: readonly SourceFile[]): string[] {
  const imports = new Map(files.map((file) => [file.path, importsOf(file).map(({ target }) => target)]))
  const done = new Set<string>()
  const trail: string[] = []
  const found: string[] = []
  const visit = (path: string): void => {
    const start = trail.indexOf(path)
    if (start !== -1) found.push([...trail.slice(start), path].join(' → '))
    if (start !== -1 || done.has(path)) return
    trail.push(path)
    for (const target of imports.get(path) ?? []) visit(target)
    trail.pop()
    done.add(path)
  }
  for (const { path } of files) visit(path)
  return found
}

export const importedModules: Rule = (file) =>
  importsOf(file).flatMap(({ target, line }) => {
    if (/\.(tsx?|mjs)$/.test(target)) return []
    if (target.startsWith('node:') && isRim(file.path)) return []
    if (modules[target]?.some((area) => isWithin(file.path, area))) return []
    return [`${file.path}:${line}: ${target} has no place here`]
  })

const machineGlobals = new RegExp(
  [
    String.raw`\bDate\.now\b|\bnew Date\(\)|\bMath\.random\b|\bperformance\.|\bset(Timeout|Interval|Immediate)\b`,
    String.raw`\bprocess\.(?!versions?\b|platform\b)|\bcrypto\.|\bglobalThis\.fetch\b`,
  ].join('|'),
)

/** The simulation drains the event loop between two events: the one thing it asks of the machine. */
const globalExceptions: readonly string[] = ['host/simulated/simulation.ts']

export const noMachineGlobals: Rule = (file) => {
  if (isRim(file.path) || globalExceptions.includes(file.path)) return []
  return linesWith(codeOf(file), machineGlobals).map(
    (line) => `${file.path}:${line}: time, timers, randomness and the process come from the host`,
  )
}

export const noRawMarkup: Rule = (file) =>
  isWithin(file.path, 'console')
    ? linesWith(codeOf(file), /(inner|outer|Adjacent)HTML/i).map((line) => `${file.path}:${line}: text stays text`)
    : []

const maxLineLength = 120

export const lineLengths: Rule = (file) =>
  file.text
    .split('\n')
    .flatMap((line, index) =>
      line.length > maxLineLength
        ? [`${file.path}:${index + 1}: ${line.length} columns, ${maxLineLength} at most`]
        : [],
    )

/** A test file may let the names of its tests speak. */
export const headComment: Rule = (file) =>
  file.path.endsWith('.test.ts') || /^(#![^\n]*\n)?(\/\/ |\/\*)/.test(file.text)
    ? []
    : [`${file.path}:1: opens without saying what it is`]

// In two parts, so that this file does not complain of itself.
const unfinished = new RegExp(
  `\\b(${['TO', 'FIX'].map((start) => `${start}${start === 'TO' ? 'DO' : 'ME'}`).join('|')})\\b`,
)

export const nothingUnfinished: Rule = (file) =>
  linesWith(file.text, unfinished).map((line) => `${file.path}:${line}: an open end belongs into an issue`)

/** An empty array is a pattern that every array matches: what says that nothing is there is `{ length: 0 }`. */
export const noEmptyPatterns: Rule = (file) =>
  linesWith(file.text, /\bmatch\(.*: \[\]/).map((line) => `${file.path}:${line}: [] matches anything; { length: 0 }`)

/** The package's entry, and the table of all messages. */
const barrels: readonly string[] = ['broker/index.ts']

export const noBarrels: Rule = (file) => {
  if (barrels.includes(file.path)) return []
  const reexports = /^export (type )?(\*|\{[^}]*\})( as \w+)? from /
  return linesWith(file.text, reexports).map((line) => `${file.path}:${line}: import it from where it is made`)
}

/** A file of ours in a comment or a document, whole or by the end of its path; `*.ts` and `KIND/x.ts` are patterns. */
const fileName = /(?<![\w*.{}/-])(?:\.{0,2}\/)?[a-z][\w./-]*\.(?:tsx?|mjs)\b/g

/** A comment that sends its reader to a file which has been moved since. */
export function missingFiles(files: readonly SourceFile[]): string[] {
  const paths = files.filter(({ path }) => !path.endsWith('.md')).map(({ path }) => `/${path}`)
  return files.flatMap((file) =>
    file.text.split('\n').flatMap((line, index) => {
      const prose = file.path.endsWith('.md') ? line : (/(?:^|\s)(?:\/\/|\/?\*\*?) (.*)/.exec(line)?.[1] ?? '')
      const names = [...prose.matchAll(fileName)].map(([name]) => `/${name.replace(/^[./]+/, '')}`)
      const missing = names.filter((name) => !paths.some((path) => path.endsWith(name)))
      return missing.map((name) => `${file.path}:${index + 1}: there is no ${name.slice(1)}`)
    }),
  )
}

/** Where this was written is nobody's concern, and a path of one machine is wrong on all others. */
const placeNames = [
  `/wo${'rk/'}`,
  `/ro${'ot/'}`,
  `/tmp/${'brief'}`,
  `/tmp/${'contracts'}`,
  `sha${'red'}/peers`,
  `sha${'red'}/oracle`,
]

export const noPlaceNames: Rule = (file) =>
  placeNames.flatMap((name) =>
    file.text
      .split('\n')
      .flatMap((line, index) =>
        line.includes(name) ? [`${file.path}:${index + 1}: names a place outside the repository`] : [],
      ),
  )
