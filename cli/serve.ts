// `milena serve`: a broker from the command line until a signal, or only the check of its settings.

import { relative } from 'node:path'
import { Broker } from '../broker/assembly/broker.ts'
import { ConfigError } from '../broker/assembly/options.ts'
import { roleOf } from '../broker/config/node-role.ts'
import { type Properties, printable } from '../broker/config/properties.ts'
import { SUPERVISED_VARIABLE } from '../host/broker-process.ts'
import { DiskError, type DiskErrorReason } from '../host/disk.ts'
import type { Host } from '../host/host.ts'
import { formatAddress, NetworkError } from '../host/network.ts'
import { realHost } from '../host/real/host.ts'
import { allowV8Flags, type SetV8Flag } from '../host/real/v8-flags.ts'
import { StorageFault } from '../storage/storage-fault.ts'
import { type ServeCommand, UsageError } from './arguments.ts'
import { loadConfiguration, withDefaultService } from './configuration.ts'
import type { Parent } from './parent.ts'
import { renewedValues } from './renewed-values.ts'
import { hideSecretArguments, withSecrets } from './secret-arguments.ts'
import { onStopSignals } from './signals.ts'
import { version } from './version.ts'

/** How long a stop signal waits for the start to finish, so that the stop can be clean. */
const START_GRACE_MS = 3_000

/** Resolves to the exit code once the broker has stopped. `whenUp` is called when it accepts requests. */
export async function serve(command: ServeCommand, whenUp: () => void, setV8Flag: SetV8Flag | null): Promise<number> {
  hideSecretArguments()
  ignoreOutputErrors()
  allowV8Flags(setV8Flag)
  const parent = process.env[SUPERVISED_VARIABLE] ? await (await import('./parent.ts')).connectParent() : undefined
  if (parent === null) return 0
  const { host, properties } = configure(command, parent)

  let isUp = false
  const start = new AbortController()
  const stopAsked = new Promise<void>((resolve) => {
    const stop = (exitCode: number): void => {
      resolve()
      start.abort()
      // Log recovery can take long, and is safe to interrupt: the next start repeats it.
      setTimeout(() => isUp || process.exit(exitCode), START_GRACE_MS).unref()
    }
    onStopSignals(process, host.clock.monotonic, stop, (exitCode) => process.exit(exitCode))
    void parent?.gone.then(() => stop(1))
  })
  const broker = await Broker.start({ host, properties, signal: start.signal }).catch((error: unknown) => {
    if (start.signal.aborted && error === start.signal.reason) return null
    throw operatorMistake(error, properties) ?? error
  })
  if (broker !== null) {
    isUp = true
    if (parent === undefined) logClosedListeners(host, properties)
    process.stdout.write(`${readyLine(broker, performance.now())}\n`)
    whenUp()
    const failure = await Promise.race([stopAsked, broker.failure])
    if (failure !== undefined) throw operatorMistake(failure, properties) ?? failure
    await broker.stop()
  }
  process.stdout.write('milena has stopped\n')
  return 0
}

/** `milena serve --check`. Throws what a start with these settings would throw. */
export async function check(command: ServeCommand): Promise<number> {
  hideSecretArguments()
  const { host, properties } = configure(command)
  const { checkSettings } = await import('../broker/assembly/check.ts')
  await checkSettings(host, properties).catch((error: unknown) => {
    throw operatorMistake(error, properties) ?? error
  })
  process.stdout.write(`milena ${version()} accepts these settings\n`)
  return 0
}

/** Reads the command line, the file and the environment, and logs their warnings. Throws UsageError. */
function configure(command: ServeCommand, parent?: Parent): { host: Host; properties: Properties } {
  const configuration = loadConfiguration(withSecrets(command), process.env)
  const { warnings, variables } = configuration
  // The parent of an instance's broker or of a further core names all its listeners.
  const properties = parent
    ? { ...configuration.properties, ...parent.properties }
    : withDefaultService(command, configuration)
  const logFormat = properties['milena.log.format']?.trim() === 'json' ? 'json' : 'text'
  const machine = { ...realHost({ logFormat }), ownsProcess: true }
  const resolveAgain = parent?.resolveAgain ?? renewedValues(configuration, process.env, machine.logger)
  const host = { ...machine, resolveAgain }
  for (const { variable, property, isUsed } of variables) {
    host.logger.info(`environment variable ${isUsed ? 'used' : 'overridden'}`, { variable, property })
  }
  // A further core inherits variables of which the first core has warned.
  if (!roleOf(properties).isFurtherCore) for (const warning of warnings) host.logger.warn(warning)
  return { host, properties }
}

/** A plain start opens these, so a user who adds a file or --listen may not expect them to close. */
const WEB_LISTENERS = [
  ['milena.service.listeners', 'the console, the REST API and SQS are', '--service 127.0.0.1:9292'],
  ['milena.registry.listeners', 'the schema registry is', '--registry 127.0.0.1:8081'],
] as const

/** A listener that is open logs its own address. */
function logClosedListeners({ logger }: Host, properties: Properties): void {
  if (roleOf(properties).isControllerOnly) return
  for (const [property, subject, option] of WEB_LISTENERS) {
    if (!properties[property]?.trim()) logger.info(`${subject} off; if needed, add ${option}, or set ${property}`)
  }
}

/** The reader of the output, such as tee, may exit on the same Ctrl-C. The broker must still stop cleanly. */
function ignoreOutputErrors(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
}

/** `sinceStartMs`: performance.now() counts from the start of the process. */
function readyLine(broker: Broker, sinceStartMs: number): string {
  const addresses = broker.listeners.map(({ address, advertised }) => {
    const [here, announced] = [formatAddress(address), advertised === null ? 'nobody' : formatAddress(advertised)]
    return `${here} (${address.name}${announced === here ? '' : `, advertised as ${announced}`})`
  })
  const data = broker.logDirs.map(nearPath).join(', ')
  const ready = `ready in ${Math.round(sinceStartMs)} ms`
  return `milena ${version()} serves ${addresses.join(', ')}, data in ${data}, cluster ${broker.clusterId}, ${ready}`
}

/** Relative if the path lies below the working directory. */
function nearPath(path: string): string {
  const near = relative('.', path)
  return near.startsWith('..') || near === '' ? path : `./${near}`
}

const CA_FILE = 'milena.remote.ca.file'
/** In another directory, a node that has data would come up empty under its old address. */
const OTHER_DATA = 'choose another directory with --data DIR if this node has no data yet'
/** Advice for each kind of disk error. The message of a lock error has its own. */
const diskAdvice: Readonly<Record<DiskErrorReason, string>> = {
  missing: `; ${OTHER_DATA}`,
  exists: `; ${OTHER_DATA}`,
  full: `; free some space, or ${OTHER_DATA}`,
  locked: '',
  denied: `; give this user write permission, or ${OTHER_DATA}`,
  exhausted: '; raise the limit on open files (ulimit -n)',
  failed: `; ${OTHER_DATA}`,
}

/** An error that the operator can correct, as one line with advice; null for any other error, which is a bug. */
function operatorMistake(error: unknown, properties: Properties): UsageError | null {
  if (error instanceof DiskError) {
    const isCaFile = error.path === properties[CA_FILE]?.trim()
    return new UsageError(
      isCaFile ? `${CA_FILE} cannot be read: ${error.message}` : error.message + diskAdvice[error.reason],
    )
  }
  if (error instanceof NetworkError) {
    const places = 'listeners, milena.http.listeners, --service, --registry or --listen HOST:PORT'
    if (error.code === 'EADDRINUSE') {
      return new UsageError(`${error.message}; stop the process that uses the port, or choose another with ${places}`)
    }
    return new UsageError(`cannot listen: ${error.message}; choose another address with ${places}`)
  }
  if (error instanceof ConfigError || error instanceof StorageFault) return new UsageError(printable(error.message))
  return null
}
