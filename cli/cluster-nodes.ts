// The addresses of the nodes of `milena cluster`: node 1 has the configured ports, and each further node the next ones.

import { createServer } from 'node:net'
import { splitList } from '../broker/config/config-row.ts'
import type { Properties } from '../broker/config/properties.ts'
import { hostToBind } from '../host/real/network.ts'
import { UsageError } from './arguments.ts'

const BOUND = ['listeners', 'milena.http.listeners', 'milena.service.listeners', 'milena.registry.listeners']
const ADDRESS = /^[^:/]+:\/\/\[?(.*?)\]?:(\d+)\/?$/
const MAX_PORT = 65_535

/** The address properties of the node with this index, counted from 0. Port 0 stays 0, for a free port. */
export function addressProperties(properties: Properties, index: number): Record<string, string> {
  const listeners = properties['listeners'] ?? 'PLAINTEXT://127.0.0.1:9092'
  const http = properties['milena.http.listeners']
  const service = properties['milena.service.listeners']
  const registry = properties['milena.registry.listeners']
  const first = {
    listeners,
    'advertised.listeners': properties['advertised.listeners'] ?? listeners,
    ...(http && { 'milena.http.listeners': http }),
    ...(service && { 'milena.service.listeners': service }),
    ...(registry && { 'milena.registry.listeners': registry }),
  }
  const shift = (list: string) =>
    list.replace(/(?<=:)[1-9]\d*(?=\/?\s*(,|$))/g, (port) => {
      if (Number(port) + index <= MAX_PORT) return String(Number(port) + index)
      throw new UsageError(`node ${index + 1} would need port ${Number(port) + index}: start from a lower port`)
    })
  return Object.fromEntries(Object.entries(first).map(([name, list]) => [name, shift(list)]))
}

/** Fails before any node has started and written its directory. Throws UsageError. */
export async function checkPorts(nodes: readonly Properties[]): Promise<void> {
  const owners = new Map<string, number>()
  for (const [index, properties] of nodes.entries()) {
    for (const url of BOUND.flatMap((name) => splitList(properties[name] ?? ''))) {
      const [, host = '', port = '0'] = ADDRESS.exec(url) ?? []
      if (Number(port) === 0) continue
      const owner = owners.get(`${host}:${port}`)
      if (owner !== undefined) {
        const advice = `leave ${nodes.length} ports for each listener`
        throw new UsageError(`nodes ${owner} and ${index + 1} would both use port ${port}: ${advice}`)
      }
      owners.set(`${host}:${port}`, index + 1)
      await tryPort(host, Number(port)).catch((error: Error) => {
        const advice = `choose ${nodes.length} free consecutive ports with --listen HOST:PORT`
        throw new UsageError(`node ${index + 1} cannot listen: ${error.message}; ${advice}`)
      })
    }
  }
}

/** Different loopback ports that were free a moment ago. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) ports.add(await tryPort('127.0.0.1', 0))
  return [...ports]
}

async function tryPort(name: string, port: number): Promise<number> {
  const host = await hostToBind(name)
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy()).on('error', reject)
    server.listen({ host, port }, () => {
      const address = server.address()
      server.close(() => resolve(typeof address === 'object' && address !== null ? address.port : port))
    })
  })
}
