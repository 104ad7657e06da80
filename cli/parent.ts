// The side of `milena serve` when a node runs it as a broker of an instance (host/real/broker-process.ts).

import { createInterface } from 'node:readline'
import type { Properties } from '../broker/config/properties.ts'
import { sendHeartbeats } from './heartbeat.ts'

/** A shutdown that takes longer is given up. If the event loop hangs, heartbeat.ts ends the process. */
const EXIT_AFTER_MS = 30_000

export interface Parent {
  readonly properties: Properties
  /** The parent's latest value of a property that had `value` at the start. */
  resolveAgain(name: string, value: string): string
  /** Resolves when the parent asks for a stop, or has died. */
  readonly gone: Promise<void>
}

/** Resolves to null if the parent has gone before it sent the properties. */
export async function connectParent(): Promise<Parent | null> {
  const lines = createInterface({ input: process.stdin })
  const gone = new Promise<void>((resolve) => lines.once('close', resolve))
  const first = Promise.withResolvers<Properties>()
  let latest: Properties = {}
  lines.on('line', (line) => {
    latest = { ...latest, ...JSON.parse(line) }
    first.resolve(latest)
  })
  const properties = await Promise.race([first.promise, gone])
  if (properties === undefined) return null
  sendHeartbeats()
  void gone.then(() => setTimeout(() => process.exit(1), EXIT_AFTER_MS).unref())
  // The open pipe must not keep a process alive whose start has failed.
  process.stdin.unref()
  const resolveAgain = (name: string, value: string) =>
    properties[name]?.trim() === value.trim() ? latest[name]! : value
  return { properties, resolveAgain, gone }
}
