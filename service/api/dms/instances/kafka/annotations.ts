// What the API has to return and Kafka has no place for. It is JSON in the config milena.annotations of a topic or a
// group, so it is written and deleted with its subject. A Kafka client can overwrite it; what is not valid is ignored.

import { type Static, Type } from 'typebox'
import { Compile } from 'typebox/schema'
import type { ConfigEntry } from '../../../../../client/admin/configs.ts'
import { tryJson } from '../../../../../protocol/json.ts'

export const ANNOTATIONS = 'milena.annotations'

const Annotations = Type.Object({
  description: Type.Optional(Type.String()),
  createdAtMs: Type.Optional(Type.Integer()),
  /** A replication factor that was capped. It counts while the topic has `effective` replicas. */
  replication: Type.Optional(Type.Object({ ordered: Type.Integer(), effective: Type.Integer() })),
  /** The users of a topic's policies in the order of the last request, which Terraform compares. */
  policyOrder: Type.Optional(Type.Array(Type.String())),
})
export type Annotations = Static<typeof Annotations>

const validator = Compile(Annotations)

/** The value that is set on the topic or the group itself. */
export function overrideOf(configs: readonly ConfigEntry[], name: string): string | null {
  return configs.find((entry) => entry.name === name && entry.isOverride)?.value ?? null
}

export function annotationsOf(configs: readonly ConfigEntry[]): Annotations {
  const value: unknown = tryJson(overrideOf(configs, ANNOTATIONS) ?? '{}')
  return validator.Check(value) ? value : {}
}

export const annotationsConfig = (annotations: Annotations) => ({ [ANNOTATIONS]: JSON.stringify(annotations) })
