// `milena serve`: a broker from the command line until a signal.

import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { Broker, ConfigError, hostAndPort } from '../broker/broker.ts'
import { checkProperties } from '../broker/config/properties.ts'
import { DiskError, type DiskErrorReason } from '../host/disk.ts'
import { NetworkError } from '../host/network.ts'
import { realHost } from '../host/real/host.ts'
import { parseProperties } from '../storage/java-properties.ts'
import { StorageFault } from '../storage/storage-fault.ts'
import { type ServeCommand, UsageError } from './arguments.ts'
import { onStopSignals } from './signals.ts'
import { version } from './version.ts'

/**
 * Where no file is given, what Apache Kafka's own server.properties sets: the first member of a group does not wait for
 * others for 3 s.
 */
const WITHOUT_CONFIG_FILE = { 'group.initial.rebalance.delay.ms': '0' }

/** How long a stop waits for a start to be over, so that it can be a clean one. */
const START_PATIENCE_MS = 3_000

/** Answers the exit code once the broker has stopped. `whenUp` is called when it serves. */
export async function serve(command: ServeCommand, whenUp: () => void): Promise<number> {
  outliveReaders()
  const properties = propertiesOf(command)
  const host = realHost({ logFormat: properties['milena.log.format']?.trim() === 'json' ? 'json' : 'text' })
  const { errors, warnings } = checkProperties(properties)
  if (errors.length > 0) throw new UsageError(errors.join('\nmilena: '))
  for (const warning of warnings) host.logger.warn(warning)

  let isUp = false
  const stopAsked = new Promise<void>((resolve) => {
    const stop = (exitCode: number): void => {
      resolve()
      // Whoever asks may not wait for logs to be recovered; the next start has to begin anew with that in any case.
      setTimeout(() => isUp || process.exit(exitCode), START_PATIENCE_MS).unref()
    }
    onStopSignals(process, host.clock.monotonic, stop, (exitCode) => process.exit(exitCode))
  })
  const broker = await Broker.start({ host, properties }).catch((error: unknown) => {
    throw operatorMistake(error) ?? error
  })
  isUp = true
  process.stdout.write(`${readyLine(broker, performance.now())}\n`)
  whenUp()
  await stopAsked
  await broker.stop()
  process.stdout.write('milena has stopped\n')
  return 0
}

/**
 * Whoever read the output (a pipe to tee, a terminal) may go before the broker does, with Ctrl-C at the same time; it
 * stops cleanly all the same. There is nobody left to tell.
 */
function outliveReaders(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
}

export function propertiesOf({ configFile, properties, outdated }: ServeCommand): Readonly<Record<string, string>> {
  if (configFile === null) return { ...WITHOUT_CONFIG_FILE, ...properties }
  const ofFile = Object.entries(readConfigFile(configFile)).filter(([name]) => !outdated.includes(name))
  return { ...Object.fromEntries(ofFile), ...properties }
}

function readConfigFile(path: string): Record<string, string> {
  try {
    // Java reads these files so: another encoding would name other directories.
    return parseProperties(readFileSync(path, 'latin1'))
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') {
      throw new UsageError(`${path}: there is no such file; name a server.properties, or write key=value`)
    }
    if (code === 'EACCES') throw new UsageError(`${path}: this user may not read it; give it the right to`)
    throw new UsageError(`${path}: ${message}; name a server.properties`)
  }
}

/** `sinceStartMs`: performance.now() counts from the start of the process. */
function readyLine(broker: Broker, sinceStartMs: number): string {
  const addresses = broker.listeners.map(({ address, advertised }) => {
    const [here, told] = [hostAndPort(address), advertised === null ? 'nobody' : hostAndPort(advertised)]
    return `${here} (${address.name}${told === here ? '' : `, advertised as ${told}`})`
  })
  const data = broker.logDirs.map(nearPath).join(', ')
  const ready = `ready in ${Math.round(sinceStartMs)} ms`
  return `milena ${version()} serves ${addresses.join(', ')}, data in ${data}, cluster ${broker.clusterId}, ${ready}`
}

/** As one would write it from here. */
function nearPath(path: string): string {
  const near = relative('.', path)
  return near.startsWith('..') || near === '' ? path : `./${near}`
}

const OTHER_DATA = 'choose another directory with --data DIR'
/** What to do about a disk; the lock's own text says it. */
const diskAdvice: Readonly<Record<DiskErrorReason, string>> = {
  missing: `; ${OTHER_DATA}`,
  exists: `; ${OTHER_DATA}`,
  full: `; make room there, or ${OTHER_DATA}`,
  locked: '',
  denied: `; let this user write there, or ${OTHER_DATA}`,
  exhausted: '; allow the process more open files (ulimit -n)',
  failed: `; ${OTHER_DATA}`,
}

/** What the operator can mend, as one line that says how; null for anything else, which is a fault of ours. */
function operatorMistake(error: unknown): UsageError | null {
  if (error instanceof DiskError) return new UsageError(error.message + diskAdvice[error.reason])
  if (error instanceof NetworkError) {
    const places = 'listeners, milena.http.listeners or --listen HOST:PORT'
    if (error.code === 'EADDRINUSE') {
      return new UsageError(`${error.message}; stop what listens there, or choose another one with ${places}`)
    }
    return new UsageError(`cannot listen: ${error.message}; choose another address with ${places}`)
  }
  if (error instanceof ConfigError || error instanceof StorageFault) return new UsageError(error.message)
  return null
}
