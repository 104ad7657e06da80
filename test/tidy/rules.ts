// The rules of the house that neither the compiler nor the linter knows. Each takes a file and answers what is wrong
// with it, as `path:line: reason`. (No enum and no namespace: tsc, erasableSyntaxOnly. No default export, no any:
// Biome.)

import { codeOf, importsOf, linesWith, type SourceFile } from './source-files.ts'

export type Rule = (file: SourceFile) => string[]

/**
 * The layers within storage/. The resource limits, the read path and the group commit are common to all logs and know
 * none. A segment and a producer state know their own files. The journal knows logs by an interface. The fsync of one
 * log uses its segments, its leader epochs and the journal. A log is made of all these.
 */
const storageCommon = ['storage/limits', 'storage/read', 'storage/durability/commit']
const storageSyncs = ['storage/durability/sync-files.ts', 'storage/durability/sync-rules.ts']
const storageBase = [...storageCommon, ...storageSyncs, 'storage/environment.ts']
const logFiles = [
  ...storageBase,
  'storage/segment',
  'storage/durability/journal',
  'storage/log/epochs/leader-epoch-cache.ts',
]
const storageParts = [...logFiles, 'storage/producers', 'storage/durability', 'storage/set-aside']
const storageArrows: Readonly<Record<string, readonly string[]>> = {
  'storage/limits': [],
  'storage/read': [],
  'storage/durability/commit': [],
  'storage/durability/sync-files.ts': [],
  'storage/durability/sync-rules.ts': [],
  'storage/environment.ts': storageCommon,
  'storage/segment': storageBase,
  'storage/producers': [...storageBase, 'storage/segment'],
  'storage/set-aside': [...storageBase, 'storage/segment'],
  'storage/durability/journal': storageBase,
  'storage/log/epochs/leader-epoch-cache.ts': storageBase,
  'storage/durability': logFiles,
  'storage/log': storageParts,
  'storage/remote': [...storageParts, 'storage/log'],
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
  '@bufbuild/protobuf': ['schemas/protobuf', 'test/schemas'],
  '@bufbuild/protobuf/wire': ['schemas/protobuf'],
  '@bufbuild/protobuf/wkt': ['schemas/protobuf', 'test/schemas'],
  '@rgrove/parse-xml': ['client/aws/xml.ts'],
  'crc-32/crc32c.js': ['test'],
  esbuild: ['scripts/build.mjs', 'deploy/image/build.mjs', 'console/bundle.mjs', 'bench/load/preload.ts'],
  preact: ['console'],
  'preact/hooks': ['console'],
  '@preact/signals': ['console'],
  uplot: ['console/ui'],
  'playwright-core': ['test/console'],
  'axe-core': ['test/console'],
  commander: ['cli', 'scripts/doc-generators', 'test/release'],
  croner: ['service/queues/schedules/due-times.ts'],
  'find-my-way': ['service'],
  typebox: ['service', 'test'],
  'typebox/schema': ['service', 'test'],
  jose: ['broker/security/sasl', 'test'],
  oauth4webapi: ['service/identity/oidc/relying-party.ts'],
  'oidc-provider': ['test/harness'],
  'lz4-napi': ['protocol/records'],
  'jks-js': ['broker/security/tls'],
  'node-forge': ['broker/security/tls', 'service/instances/certificates.ts', 'test'],
  re2js: ['broker/security/tls', 'broker/coordinator/group/consumer', 'broker/config/client-metrics', 'schemas'],
  snappy: ['protocol/records'],
  tar: ['cli/servers/release-file.ts', 'scripts/archive.ts', 'test/cli/servers'],
  yaml: ['service/api/declared/yaml.ts'],
  'node:zlib': ['protocol/records', 'broker/tiering/points', 'broker/tiering/state', 'service/api/console'],
  'node:buffer': ['service', 'client/records'],
  'node:crypto': [
    'client/aws',
    'client/connection/login-shape.ts',
    'client/connection/sasl',
    'broker/delivery/deduplication/signed-id.ts',
    'broker/metadata/broker-proof.ts',
    'broker/metadata/delegation-tokens.ts',
    'broker/controller',
    'broker/security',
    'schemas/fingerprint.ts',
    'schemas/topic-records.ts',
    'service',
    'host',
  ],
  'node:module': [
    'service/instances/certificates.ts',
    'broker/security/tls',
    'broker/config/client-metrics',
    'protocol/native-package.ts',
    'protocol/records',
  ],
  'node:path': ['storage', 'broker', 'service'],
  'node:util': ['broker/coordinator/group'],
  'node:vm': ['schemas/json-schema/patterns.ts'],
  'node:url': ['client/connection/sasl'],
  ajv: ['test/schemas'],
  avsc: ['test/schemas'],
  kafkajs: ['test', 'bench'],
  'kafkajs/src/consumer/filterAbortedMessages.js': ['test/broker/data/fetch'],
  '@aws-sdk/client-sqs': ['test/clients/sqs'],
  '@kafkajs/confluent-schema-registry': ['test/clients/registry'],
  '@testcontainers/kafka': ['test/deploy/image/modules'],
  testcontainers: ['test/deploy/image/modules'],
  'sqs-consumer': ['test/clients/sqs'],
  '@platformatic/kafka': ['test', 'bench'],
  milena: ['test', 'bench'],
  'milena/jobs': ['test', 'bench'],
  tap: ['test'],
  'tap-parser': ['test'],
  tcompare: ['test'],
}

/** May use what the machine offers. */
const isRim = (path: string) => /^(host\/real|cli|console|jobs|deploy|bench|test|scripts)\//.test(path)

export const isWithin = (path: string, area: string) => path === area || path.startsWith(`${area}/`)

function areaIn(table: Readonly<Record<string, readonly string[]>>): (path: string) => string | undefined {
  const areas = Object.keys(table).sort((a, b) => b.length - a.length)
  return (path) => areas.find((area) => isWithin(path, area))
}

const storageAreaOf = areaIn(storageArrows)
const coordinatorAreaOf = areaIn(coordinatorArrows)

/** Within an area; what lies outside is for import-order.ts to judge. */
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

/** How a second mechanism usually begins, what to use instead, and the files that need their own. */
const ownMechanisms = [
  {
    pattern: /\.after\(.*=> void this\./,
    instead: 'a Task',
    // Other code also runs the work of these timers, and awaits it.
    except: ['seen-metadata.ts', 'broker-lifecycle.ts', 'key-set.ts', 'storage-quota.ts'],
  },
  { pattern: /for \(let attempt\b/, instead: 'retry or changeCatalog', except: ['catalog-changes.ts', 's3-store.ts'] },
  { pattern: /Promise\.race\(.*, sleep\(/, instead: 'within', except: [] },
]

export const sharedMechanisms: Rule = (file) => {
  if (isRim(file.path)) return []
  const code = codeOf(file)
  return ownMechanisms
    .filter(({ except }) => !except.some((name) => file.path.endsWith(`/${name}`)))
    .flatMap(({ pattern, instead }) => linesWith(code, pattern).map((line) => `${file.path}:${line}: use ${instead}`))
}

const ownTimeSlice = /(SLICE|TURN|BUDGET|PIECE)_MS\b|\bsliceMs\b|endOfTurn\(resolve\)|\bsleep\([\w.#]+, 0\)/
/** The first runs on a thread of its own. The others wait for the end of a turn, and do not divide work. */
const unscheduled = /\/(schema-tasks|checkpoint-writer|killable-host)\.ts$/

export const oneScheduler: Rule = (file) =>
  (isRim(file.path) && !isWithin(file.path, 'host')) || unscheduled.test(file.path)
    ? []
    : linesWith(codeOf(file), ownTimeSlice).map((line) => `${file.path}:${line}: use a TimeBudget`)

export const releasesByNumber: Rule = (file) =>
  linesWith(file.text, /\brelease [0-9a-f]{7,}\b/i).map((line) => `${file.path}:${line}: name a release by its number`)

export const noRawMarkup: Rule = (file) =>
  isWithin(file.path, 'console')
    ? linesWith(codeOf(file), /(inner|outer|Adjacent)HTML/i).map((line) => `${file.path}:${line}: text stays text`)
    : []

/** Everything else reads batches through protocol/records/batch.ts, whose accessors hide the formats 0 and 1. */
const formatReaders: readonly string[] = [
  // The codecs and the readers
  'protocol/records',
  'storage/segment/segment-scanner.ts',
  'client/records/decode.ts',
  'client/admin/next-record.ts',
  // The conversions at the edge
  'broker/data/old-formats',
  'broker/data/produce/produced-records.ts',
  'broker/mirror/copy/batches.ts',
  // The cleaner's rewrite
  'storage/cleaner/clean-log.ts',
  'storage/cleaner/long-codecs.ts',
  // The searches behind damage
  'storage/segment/batch-checks.ts',
  'broker/controller/log/log-check.ts',
]
const magicByte = /\bmagic\b(?![:=])|\bbatchMagic\b|\bMAGIC\]|nt8\(.*\bMAGIC\b/

export const oldFormatsHidden: Rule = (file) =>
  ['test', 'bench', ...formatReaders].some((area) => isWithin(file.path, area))
    ? []
    : linesWith(codeOf(file), magicByte).map((line) => `${file.path}:${line}: only batch readers test the magic byte`)

/** None of these deletes anything. All others ask `mayDelete`. */
const confirmationReaders: readonly string[] = [
  // The state, and those who change it
  'broker/config/confirmation.ts',
  'broker/metadata/restore-progress.ts',
  'broker/assembly/lone-start.ts',
  'broker/api/handlers/operator/confirm-restore.ts',
  'broker/tiering/holds.ts',
  'service/instances/runtime/backup-watch.ts',
  // Elections, placement and admission
  'broker/controller',
  'broker/config/broker-config.ts',
  'broker/replication/replica-manager.ts',
  'service/instances/runtime/restoration.ts',
  // Reports
  'broker/assembly/tiering.ts',
  'broker/config/unusable-settings.ts',
  'broker/metrics',
  'broker/problems',
  'broker/tiering/operations/backups.ts',
]
const confirmationFlag = /\b(awaitsNodes|startState|isAfterRollback|unconfirmedRestore)\b|\bisUnconfirmed\(/

export const oneDeletionRule: Rule = (file) =>
  !/^(storage|broker|service)\//.test(file.path) || confirmationReaders.some((area) => isWithin(file.path, area))
    ? []
    : linesWith(codeOf(file), confirmationFlag).map((line) => `${file.path}:${line}: ask mayDelete`)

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
  /\.(test|slow)\.ts$/.test(file.path) || /^(#![^\n]*\n)?(\/\/ |\/\*)/.test(file.text)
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

/** The console's types come from the server, so the compiler allows it methods that its oldest browsers lack. */
export const browserMethods: Rule = (file) =>
  file.path.startsWith('console/')
    ? linesWith(
        codeOf(file),
        /\.(getOrInsert\w*|(to|from)(Base64|Hex)|sumPrecise|isError)\(|RegExp\.escape|Promise\.try/,
      ).map((line) => `${file.path}:${line}: not all browsers have this`)
    : []

/** The package's entries, and the service's view of the broker. */
const barrels: readonly string[] = ['broker/index.ts', 'jobs/index.ts', 'broker/api/service-port.ts']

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
