// A request of the ACL matrix, and the names that the requests use.

import type { ApiName, RequestInputOf } from '../../../protocol/apis.ts'

export const OPEN = 'acl-open'
export const CLOSED = 'acl-closed'
/** Of groups, transactional ids and topics that exist. */
export const BOTH = [OPEN, CLOSED]
/** A denied topic must look the same whether or not it exists. */
export const NAMES = [...BOTH, `${OPEN}-absent`, `${CLOSED}-absent`]
export const UNKNOWN_ID = 'AQIDBAUGBwgJCgsMDQ4PEA'
export const SHARE_KEY = `${OPEN}:${UNKNOWN_ID}:0`

export interface Scene {
  /** By name. Those of absent topics are UNKNOWN_ID. */
  idOf(topic: string): string
  readonly user: string
  readonly version: number
}

export interface CaseOptions {
  readonly since?: number
  readonly until?: number
  readonly toController?: true
  /** For a response whose content depends on timing or on the broker: only what it denies is compared. */
  readonly onlyDenials?: true
}

export interface Case extends CaseOptions {
  readonly api: ApiName
  readonly label: string
  readonly body: (scene: Scene) => object
}

export function ask<Name extends ApiName>(
  api: Name,
  label: string,
  body: (scene: Scene) => RequestInputOf<Name>,
  options: CaseOptions = {},
): Case {
  return { api, label, body, ...options }
}

/** One request for the open group or transactional id, and one for the closed one. */
export function askBoth<Name extends ApiName>(
  api: Name,
  body: (name: string, scene: Scene) => RequestInputOf<Name>,
  options: CaseOptions = {},
): Case[] {
  return BOTH.map((name) => ask(api, name, (scene) => body(name, scene), options))
}

/** The topics by name, or from the version `idsSince` on by id. */
export function topicsOf({ idOf, version }: Scene, idsSince: number): { name: string; topicId: string }[] {
  return NAMES.slice(0, version >= idsSince ? 3 : 4).map((name) => ({ name, topicId: idOf(name) }))
}
