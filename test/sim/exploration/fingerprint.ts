// Tells whether a state has been seen before. The rules only compare leader epochs, so each epoch counts by its rank
// among those that the state mentions. A state is stored as a hash of 64 bits, as in TLC.

import type { Log } from './logs.ts'
import { keyOfRequest } from './metadata.ts'
import type { Backlog, Election, Node, World } from './world.ts'

const LOSS_REASONS = [null, 'crashed', 'torn', 'damaged', 'lost']
/** Sets of epochs are the bits of an integer. */
const MAX_EPOCH = 30

/** The hash that is being computed, and a bit for each epoch of its state. */
let low = 0
let high = 0
let epochBits = 0

function add(value: number): void {
  low = Math.imul(low ^ value, 0x9e3779b1)
  low ^= low >>> 15
  high = Math.imul(high + value + low, 0x85ebca6b)
  high ^= high >>> 13
}

function rankOf(epoch: number): number {
  let rank = 0
  for (let lower = epochBits & ((1 << epoch) - 1); lower !== 0; lower &= lower - 1) rank++
  return rank
}

function addLog(log: Log): void {
  add(log.endOffset)
  for (let offset = 0; offset < log.endOffset; offset++) add(rankOf(log.epochs[offset]!))
}

function epochBitsOf({ leaderEpoch, acknowledged, lateFetch, nodes }: World): number {
  if (leaderEpoch > MAX_EPOCH) throw new Error(`the bounds allow more than ${MAX_EPOCH} leader epochs`)
  let bits = (1 << leaderEpoch) | acknowledged.epochBits
  if (lateFetch !== null) bits |= (1 << lateFetch.leaderEpoch) | lateFetch.log.epochBits
  for (const node of nodes) {
    bits |= node.log.epochBits
    if (node.isRunning) bits |= 1 << node.leaderEpoch
    if (node.election === null) continue
    for (const response of node.election.responses) if (typeof response === 'object') bits |= response.log.epochBits
  }
  return bits
}

function addElection({ responses, sourceId, copiedFromOffset, sources, failures, copied }: Election): void {
  add((sourceId << 20) | (copiedFromOffset << 12) | (sources << 8) | (failures << 4) | copied)
  for (let id = 1; id <= 3; id++) {
    const response = responses[id]
    if (typeof response === 'object') {
      add((response.highWatermark << 2) | (Number(response.isSuperset) << 1) | Number(response.hasLoss))
      addLog(response.log)
    } else add(response === undefined ? -1 : -2)
  }
}

/** Only a leader cares how often the epochs have risen, and for the partition's only until it has been replaced. */
function addBacklog({ newLeaderEpochs, newPartitionEpochs, registeredIds }: Backlog, isLeader: boolean): void {
  add(Math.sign(newLeaderEpochs))
  add(isLeader && newLeaderEpochs === 0 ? newPartitionEpochs : Math.sign(newPartitionEpochs))
  add(isLeader ? registeredIds.reduce((digits, id) => 4 * digits + id, 0) : 0)
}

function addNode(node: Node): void {
  addLog(node.log)
  add((node.durableEndOffset << 16) | (node.highWatermark << 8) | node.knownEndOffset)
  add(node.isRunning ? node.metadata.id : -1 - Number(node.hasStoppedCleanly))
  if (!node.isRunning) return
  add(rankOf(node.leaderEpoch))
  add((LOSS_REASONS.indexOf(node.lossReason) << 2) | (Number(node.isLate) << 1) | Number(node.isLogMissing))
  add(node.leadership?.id ?? -1)
  if (node.backlog === null) add(-1)
  else addBacklog(node.backlog, node.metadata.partition.leader === node.id)
  if (node.election === null) add(-1)
  else addElection(node.election)
}

function hash(world: World): void {
  const { lateFetch: fetch, lateRequest } = world
  low = 1
  high = 2
  epochBits = epochBitsOf(world)
  add(world.metadata.id)
  add((world.onlyCopyId << 3) | (world.lossId << 1) | Number(world.isLossSilent))
  addLog(world.acknowledged)
  for (const node of world.nodes) addNode(node)
  add(lateRequest === null ? -1 : keyOfRequest(lateRequest))
  add(fetch === null ? -1 : (fetch.offset << 12) | (fetch.age << 4) | (fetch.followerId << 2) | fetch.leaderId)
  if (fetch === null) return
  add((rankOf(fetch.leaderEpoch) << 1) | Number(fetch.isReport))
  addLog(fetch.log)
}

/** Numbers states from 0, in the order in which it first sees them. */
export class StateNumbers {
  count = 0
  /** A hash table with linear probing. A slot has both halves of a hash and the number plus one, or three zeros. */
  #slots = new Int32Array(3 * 1024)

  numberOf(world: World): number {
    if (this.count * 6 > this.#slots.length) this.#grow()
    hash(world)
    const slot = this.#find(low, high)
    if (this.#slots[slot + 2] === 0) this.#put(slot, low, high, ++this.count)
    return this.#slots[slot + 2]! - 1
  }

  #find(low: number, high: number): number {
    const slots = this.#slots
    let slot = 3 * (high & (slots.length / 3 - 1))
    while (slots[slot + 2] !== 0 && (slots[slot] !== low || slots[slot + 1] !== high)) slot = (slot + 3) % slots.length
    return slot
  }

  #put(slot: number, low: number, high: number, value: number): void {
    this.#slots[slot] = low
    this.#slots[slot + 1] = high
    this.#slots[slot + 2] = value
  }

  #grow(): void {
    const old = this.#slots
    this.#slots = new Int32Array(2 * old.length)
    for (let slot = 0; slot < old.length; slot += 3) {
      const [low, high, value] = [old[slot]!, old[slot + 1]!, old[slot + 2]!]
      if (value !== 0) this.#put(this.#find(low, high), low, high, value)
    }
  }
}
