// The console, the REST API and the schema registry of `milena cluster`, which every node serves on a port of its own.

import { randomUUID } from 'node:crypto'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { splitList } from '../broker/config/config-row.ts'
import type { Properties } from '../broker/config/properties.ts'
import { PROOF_PATH } from '../host/connection-proof.ts'
import { UsageError } from './arguments.ts'
import type { ClusterDirectory } from './cluster-directory.ts'
import { addressProperties, checkPorts } from './cluster-nodes.ts'
import { optionalListener } from './configuration.ts'
import { DEFAULT_REGISTRY, DEFAULT_SERVICE } from './option-table.ts'

const PASSWORD_FILE = 'milena-admin-password'
/** A node waits for up to 10 s for its setup before it responds. */
const SETUP_TIMEOUT_MS = 30_000
const SERVICE = 'milena.service.listeners'
const RESET = 'milena.service.admin.reset'
const SERVICES = [
  { name: 'console and queues', property: SERVICE, url: DEFAULT_SERVICE, option: '--service' },
  { name: 'schema registry', property: 'milena.registry.listeners', url: DEFAULT_REGISTRY, option: '--registry' },
] as const

/** Each node's addresses, with the default listeners that are not configured and whose ports are free on all nodes. */
export async function withDefaultServices(
  properties: Properties,
  addresses: readonly Properties[],
): Promise<readonly Properties[]> {
  let nodes = addresses
  for (const { property, url } of SERVICES) {
    if (property in properties) continue
    const tried = nodes.map((own, index) => ({
      ...own,
      ...optionalListener(property, addressProperties({ [property]: url }, index)[property]!),
    }))
    try {
      await checkPorts(tried)
      nodes = tried
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
    }
  }
  return nodes
}

/** To be called when all nodes serve. */
export async function describeServices(
  nodes: readonly Properties[],
  directory: ClusterDirectory,
  properties: Properties,
): Promise<string[]> {
  const urlsOf = (property: string) => nodes.flatMap((own) => splitList(own[property] ?? '')[0] || [])
  const lines = SERVICES.map(({ name, property, url, option }) => {
    if (urlsOf(property).length > 0) return `${name}: ${urlsOf(property).join(', ')}`
    if (property in properties) return `${name}: off, because ${property} is empty`
    return `${name}: off, because a port from ${new URL(url).port} on is in use; choose others with ${option}`
  })
  await Promise.all(urlsOf(SERVICE).map(awaitSetup))
  const file = gatherPassword(directory, nodes.length)
  const where =
    file === null ? `its password; if that is lost, start once with ${RESET}=DATE` : `the password in ${file}`
  if (urlsOf(SERVICE).length > 0) lines.splice(1, 0, `login: admin, with ${where}`)
  return lines
}

/** The route for proofs is public, and responds once the user admin exists and its password is in a file. */
async function awaitSetup(url: string): Promise<void> {
  if (!/^http:.*:[1-9]\d*\/?$/.test(url)) return
  const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify({ nonce: randomUUID() })]
  const signal = AbortSignal.timeout(SETUP_TIMEOUT_MS)
  // A node that does not respond says why in its log, and the cluster serves Kafka's clients anyway.
  await Promise.allSettled([fetch(new URL(PROOF_PATH, url), { method: 'POST', headers, body, signal })])
}

/** Any node may generate the password. Node 1 has the default port, and must know it for a command to log in there. */
function gatherPassword(directory: ClusterDirectory, nodeCount: number): string | null {
  const [first, ...others] = Array.from({ length: nodeCount }, (_, at) =>
    join(directory.nodePath(at + 1), PASSWORD_FILE),
  )
  for (const path of others) if (existsSync(path)) renameSync(path, first!)
  return existsSync(first!) ? first! : null
}
