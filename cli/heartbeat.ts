// Tells the node that runs this broker that the process lives, and what it uses (host/broker-process.ts). A thread of
// its own sends the heartbeats, so that the node can tell a process that is stopped from an event loop that is busy.

import { Worker } from 'node:worker_threads'
import { HEARTBEAT_INTERVAL_MS, HEARTBEAT_PREFIX } from '../host/broker-process.ts'

/** Nobody is left to kill a process whose node has died, and it would keep its ports and its directory. */
const MAX_ORPHANED_HEARTBEATS = 30

/** Plain JavaScript as text, because it has to run alike from the source, the package and a bundle. */
const THREAD = `
const { writeSync } = require('node:fs')
const { turns, prefix, intervalMs, maxOrphanedHeartbeats } = require('node:worker_threads').workerData
let orphanedHeartbeats = 0
const heartbeat = () => {
  try {
    const { user, system } = process.cpuUsage()
    const numbers = [Atomics.load(turns, 0), Math.round((user + system) / 1000), residentSize()]
    writeSync(1, prefix + numbers.join(' ') + '\\n')
  } catch (error) {
    // The pipe is full while the node is stopped.
    if (error.code === 'EAGAIN') return
    if (++orphanedHeartbeats >= maxOrphanedHeartbeats) process.kill(process.pid, 'SIGKILL')
  }
}
// Reading the resident size takes a file descriptor on Linux, and clients may have taken them all.
const residentSize = () => {
  try {
    return process.memoryUsage.rss()
  } catch {
    return 0
  }
}
heartbeat()
setInterval(heartbeat, intervalMs)
`

export function sendHeartbeats(): void {
  const turns = new Uint32Array(new SharedArrayBuffer(Uint32Array.BYTES_PER_ELEMENT))
  setInterval(() => Atomics.add(turns, 0, 1), HEARTBEAT_INTERVAL_MS / 2).unref()
  const workerData = {
    turns,
    prefix: HEARTBEAT_PREFIX,
    intervalMs: HEARTBEAT_INTERVAL_MS,
    maxOrphanedHeartbeats: MAX_ORPHANED_HEARTBEATS,
  }
  new Worker(THREAD, { eval: true, execArgv: [], workerData }).unref()
}
