// Starts the broker in a container: completes its settings, and then replaces this process with `milena serve`.
// It has to be a program of its own because the size of V8's heap is fixed when a process starts.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ListenerError } from '../../broker/network/listeners.ts'
import { UsageError } from '../../cli/arguments.ts'
import { splitSecrets } from '../../cli/secret-arguments.ts'
import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { realHost } from '../../host/real/host.ts'
import { ContainerFiles } from './container-files.ts'
import { DEFAULT_HTTP_LISTENER, ownHttpListener, saveHttpListeners } from './health-address.ts'
import { planStart } from './plan.ts'
import type { Settings } from './settings.ts'

const COMMAND = join(import.meta.dirname, '../cli/milena.js')
const HTTP_LISTENERS = 'milena.http.listeners'

async function start(words: readonly string[]): Promise<never> {
  const plan = planStart(words, process.env)
  if (plan === null) return serve([], words, process.env)
  const { settings, nodeOptions } = plan
  const host = realHost({ logFormat: settings.get('milena.log.format') === 'json' ? 'json' : 'text' })
  const { logger } = host
  for (const { level, message } of settings.messages) logger[level](message)
  // A check may run beside the broker, whose directories and health check it must leave alone.
  if (!words.includes('--check')) await prepare(host, settings)
  for (const [property, { path, text }] of settings.generatedFiles) {
    try {
      writeFileSync(path, text)
      settings.fill(property, path)
    } catch (error) {
      logger.warn(`the image cannot write its file for ${property}, and starts without it`, { reason: String(error) })
    }
  }
  const { shown, env } = splitSecrets(settings.added)
  for (const variable of settings.hiddenVariables) delete env[variable]
  // Voters need a directory for their Unix sockets, also if the root is read-only.
  if (new ContainerFiles().writeFault('/tmp') !== null) env['TMPDIR'] ??= '/dev/shm'
  serve(nodeOptions, [...Object.entries(shown).map((entry) => entry.join('=')), ...settings.words], env)
}

async function prepare(host: Host, settings: Settings): Promise<void> {
  if (settings.firstVoters !== null) {
    await (await import('./format.ts')).formatDirectories(host, settings, new ContainerFiles())
  }
  try {
    const listeners = settings.list(HTTP_LISTENERS)
    // The image's own listener is optional, so a neighbour may respond there. The health check asks the first one.
    const isOptional = settings.added[HTTP_LISTENERS] === DEFAULT_HTTP_LISTENER
    if (isOptional) listeners.unshift(await ownHttpListener())
    saveHttpListeners(listeners.join())
    if (isOptional) settings.added[HTTP_LISTENERS] = listeners.join()
  } catch (error) {
    host.logger.warn('milena-health will ask port 9644, because it cannot be given an address', {
      reason: String(error),
    })
  }
}

function serve(nodeOptions: readonly string[], words: readonly string[], env: NodeJS.ProcessEnv): never {
  return process.execve!(process.execPath, ['node', ...nodeOptions, COMMAND, 'serve', ...words], env)
}

try {
  await start(process.argv.slice(2))
} catch (error) {
  if (!(error instanceof UsageError || error instanceof DiskError || error instanceof ListenerError)) throw error
  process.stderr.write(`milena: ${error.message}\n`)
  process.exitCode = 2
}
