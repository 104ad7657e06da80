// The format of an audit record: one line of JSON, chained to the node's previous record by SHA-256.
//
//   {"version":1,"node":1,"chain":"…","sequence":7,"time":"…","event":"…", … ,"previous":"…","hash":"…"}
//   └──────────── hashed, with a closing brace in place of the last field ──────────────────┘

import { createHash } from 'node:crypto'
import { printable } from '../../../host/logging/log-line.ts'
import { tryJson } from '../../../protocol/json.ts'

export const AUDIT_VERSION = 1

/** A record's place in its chain. */
export interface Link {
  readonly node: number
  /** A random id. A node begins a new chain when it has no spool file, as on a new disk. */
  readonly chain: string
  /** From 0, without gaps. */
  readonly sequence: number
  readonly time: string
  readonly previous: string | null
  readonly hash: string
}

/** Names come from clients, and may have 32,767 bytes. */
const MAX_TEXT_LENGTH = 1000
const HASH_FIELD = /,"hash":"([0-9a-f]{64})"\}$/

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

/** JSON on one line, with long texts cut, and with escapes for what terminals and viewers act on or hide. */
export function toJson(value: object): string {
  const cut = (_key: string, field: unknown) =>
    typeof field === 'string' && field.length > MAX_TEXT_LENGTH ? `${field.slice(0, MAX_TEXT_LENGTH)}…` : field
  return printable(JSON.stringify(value, cut))
}

export function formatRecord(place: Omit<Link, 'hash'>, fields: object): { line: string; link: Link } {
  const { node, chain, sequence, time, previous } = place
  const body = toJson({ version: AUDIT_VERSION, node, chain, sequence, time, ...fields, previous })
  const hash = sha256(body)
  return { line: `${body.slice(0, -1)},"hash":"${hash}"}`, link: { ...place, hash } }
}

/** The record's link, or the reason why the line is not an intact record. */
export function parseRecord(line: string): Link | string {
  const match = HASH_FIELD.exec(line)
  if (match === null) return 'it is not an audit record'
  const hash = match[1]!
  const body = `${line.slice(0, match.index)}}`
  if (sha256(body) !== hash) return 'its content does not match its hash'
  const fields: Record<string, unknown> | undefined = tryJson(body)
  if (fields === undefined) return 'it is not JSON'
  const { version, node, chain, sequence, time, previous } = fields
  if (version !== AUDIT_VERSION) return `its version is not ${AUDIT_VERSION}`
  const hasPlace = typeof node === 'number' && typeof chain === 'string' && typeof sequence === 'number'
  if (!hasPlace || !/^[\w-]+$/.test(chain) || typeof time !== 'string') return 'it lacks its place in a chain'
  return { node, chain, sequence, time, previous: typeof previous === 'string' ? previous : null, hash }
}
