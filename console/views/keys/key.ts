// Keys as the KMS API has them.

import type { KeyView } from '../../../service/api/kms/key-routes.ts'
import { api, inProject } from '../../core/api.ts'

export type Key = KeyView

export const KEY_STATE = { enabled: '2', disabled: '3', pendingDeletion: '4' } as const

/** It is created at its first use, and cannot be changed. */
export const isDefault = (key: Key): boolean => key.default_key_flag === '1'

export const callKms = <Body = void>(action: string, body: object, signal?: AbortSignal): Promise<Body> =>
  api<Body>('POST', inProject(`/kms/${action}`, '/v1.0'), { body, signal })

/** One page holds more keys than a project may have. */
export const listKeys = async (signal: AbortSignal): Promise<Key[]> =>
  (await callKms<{ key_details: Key[] }>('list-keys', {}, signal)).key_details
