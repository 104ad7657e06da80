// A parsed Avro schema. See https://avro.apache.org/docs/1.12.0/specification/.

import type { Json, JsonObject } from '../json.ts'

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const

interface Declared {
  /** The declaration as it was written, for its logical type, documentation and custom attributes. */
  readonly attributes: JsonObject
}

export interface Named extends Declared {
  readonly fullName: string
  readonly name: string
  readonly namespace: string
  /** Full names. */
  readonly aliases: ReadonlySet<string>
}

export interface Field extends Declared {
  readonly name: string
  readonly type: TypeOrLink
  readonly aliases: readonly string[]
  readonly default: Json | undefined
}

export interface RecordType extends Named {
  readonly kind: 'record'
  readonly fields: Map<string, Field>
}

export interface EnumType extends Named {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly indexes: ReadonlyMap<string, number>
}

export interface FixedType extends Named {
  readonly kind: 'fixed'
  readonly size: number
}

export interface UnionType {
  readonly kind: 'union'
  readonly branches: readonly TypeOrLink[]
}

export type NamedType = RecordType | EnumType | FixedType
export type AvroType =
  | NamedType
  | UnionType
  | (Declared & { readonly kind: (typeof PRIMITIVES)[number] })
  | (Declared & { readonly kind: 'array' | 'map'; readonly element: TypeOrLink })

/** A use of a named type by its name. Every link has its target once parsing is done. */
export interface Link {
  readonly kind: 'link'
  target: NamedType | undefined
}

export type TypeOrLink = AvroType | Link

export function follow(type: TypeOrLink): AvroType {
  return type.kind === 'link' ? type.target! : type
}

/** The name that tells a union's branches apart. */
export function nameOf(type: AvroType): string {
  return 'fullName' in type ? type.fullName : type.kind
}
