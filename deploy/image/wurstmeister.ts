// The variables of the image wurstmeister/kafka, which many older Compose files use. A value that cannot be used
// gets a warning, and never stops the start.

import { printable } from '../../broker/config/properties.ts'
import { isWildcard } from '../../broker/network/listeners.ts'
import { shortIpv6 } from '../../host/network.ts'
import { addKafkaListeners, isInCluster } from './listeners.ts'
import type { Settings } from './settings.ts'

const CREATE_TOPICS = 'KAFKA_CREATE_TOPICS'
const RESOURCES = 'milena.resources.file'
/** /dev/shm is writable even if the root is read-only. */
const TOPICS_FILE = '/dev/shm/milena-create-topics.yaml'
const TOPIC = /^([\w.-]+):([1-9]\d{0,8}):([1-9]\d{0,3})(?::([a-z,]+))?$/
const HOST_NAME = 'KAFKA_ADVERTISED_HOST_NAME'
/** The second listener is the image's own, for other containers. */
const LONE_LISTENER = /^PLAINTEXT:\/\/[^,]*:(\d+)(,DOCKER:\/\/:19092)?$/i

/** As in Kafka before 3.0, advertised.listeners overrides the host name, which is only for a PLAINTEXT listener. */
export function advertiseHostName(settings: Settings): void {
  const host = settings.variable(HOST_NAME)?.trim()
  if (host === undefined || settings.has('advertised.listeners')) return
  if (!settings.has('listeners')) addKafkaListeners(settings)
  const [, boundPort, ownListener = ''] = LONE_LISTENER.exec(settings.get('listeners') ?? '') ?? []
  const address = addressOf(host, settings.take('KAFKA_ADVERTISED_PORT')?.trim() ?? boundPort)
  settings.take(HOST_NAME)
  const ignore = (reason: string) => settings.warn(`${HOST_NAME} is ignored: ${reason}; set KAFKA_ADVERTISED_LISTENERS`)
  // The brokers of a cluster would use the name too, and it is often localhost.
  const isUsable = boundPort !== undefined && !isInCluster(settings)
  if (!isUsable) ignore('it is only for a single broker with a lone PLAINTEXT listener')
  else if (address === null) ignore('with KAFKA_ADVERTISED_PORT, it is no address to which clients can connect')
  else settings.added['advertised.listeners'] = `PLAINTEXT://${address}${ownListener}`
}

function addressOf(written: string, port = ''): string | null {
  const host = written.replace(/^\[(.*)\]$/, '$1')
  if (isWildcard(host) || !/^[1-9]\d*$/.test(port) || Number(port) > 65_535) return null
  if (/^[\w.-]+$/.test(host)) return `${host}:${port}`
  return /^[\da-f:.]+$/i.test(host) && shortIpv6(host) !== null ? `[${host}]:${port}` : null
}

/** Turns `NAME:PARTITIONS:REPLICAS[:POLICY],…` into a resource file. */
export function declareTopics(settings: Settings): void {
  const text = settings.take(CREATE_TOPICS)
  settings.take(`${CREATE_TOPICS}_SEPARATOR`)
  if (text === undefined) return
  if (settings.has(RESOURCES)) {
    settings.warn(`${CREATE_TOPICS} is ignored; move its topics into the file of ${RESOURCES}`)
    return
  }
  const separator = settings.environment[`${CREATE_TOPICS}_SEPARATOR`] || ','
  // Compose files write a line break as the shell does, and the list form of `environment` keeps quotes.
  const entries = text
    .replace(/^\s*(["'])(.*)\1\s*$/s, '$2')
    .split(separator === "$'\\n'" ? '\n' : separator)
    .flatMap((entry) => entry.split(/\s+/))
    .filter((entry) => entry !== '')
  const lines = new Map<string, string>()
  for (const entry of entries) {
    const [, name, partitions, replication_factor, policy] = TOPIC.exec(entry) ?? []
    if (name === undefined) {
      settings.warn(printable(`${CREATE_TOPICS}: '${entry}' is ignored; write NAME:PARTITIONS:REPLICAS[:POLICY]`))
    } else if (!lines.has(name)) {
      const configs = policy && { 'cleanup.policy': policy }
      lines.set(name, `- ${JSON.stringify({ name, partitions, replication_factor, configs, create_only: true })}`)
    }
  }
  settings.generatedFiles.set(RESOURCES, {
    path: TOPICS_FILE,
    text: ['version: 1', 'topics:', ...lines.values(), ''].join('\n'),
  })
}
