// What the registry's routes have in common.

import type { StoredSchema } from '../../../schemas/topic-records.ts'
import type { Registry } from '../../registry/registry.ts'
import { MEDIA_TYPE } from './responses.ts'

/** The registry audits its changes itself, because most registrations change nothing. */
export const ROW = { responses: { 200: MEDIA_TYPE }, audit: null } as const

export const READ = { ...ROW, method: 'GET', access: 'domain:read-only' } as const

/** Every other format gives the stored text. */
export const schemaText = async (registry: Registry, stored: StoredSchema, format?: string): Promise<string> =>
  format === 'serialized' ? await registry.serialized(stored) : stored.schema
