// The calls of protocol/messages/cluster/mirror-calls.ts. All but the two that read a status need Alter on the cluster
// and are audited. That includes a check, because it makes the broker connect to an address of the caller's choice.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { MIRROR_CALLS, MIRROR_ERROR_CODES } from '../../../../protocol/messages/cluster/mirror-calls.ts'
import { MirrorError, type MirrorRequest } from '../../../../protocol/mirrors.ts'
import type { MirrorOperations } from '../../../mirror/operations.ts'
import { Refusal, requireOnCluster, served } from '../recovery/call.ts'

const MAX_REQUEST_SIZE = 1024 * 1024
const DEFAULTS = { name: '', settings: {}, login: undefined, topics: null, force: false }

type Operation = (operations: MirrorOperations, request: Required<MirrorRequest>) => Promise<unknown>

function serve(kind: keyof typeof MIRROR_CALLS, operation: Operation) {
  return served(MIRROR_CALLS[kind], async ({ services, access, audited }, { json }) => {
    const isRead = kind === 'describe' || kind === 'list'
    if (!isRead) requireOnCluster(access, 'alter')
    const request = parse(json)
    const run = async () => {
      try {
        return await operation((await services.mirrors.load()).operations, request)
      } catch (error) {
        throw error instanceof MirrorError ? new Refusal(MIRROR_ERROR_CODES[error.reason], error.message) : error
      }
    }
    const result = await (isRead ? run() : audited([{ type: 'mirror', name: request.name }], run))
    return { json: Buffer.from(JSON.stringify(result ?? null)) }
  })
}

/** The operations validate the members. The parser's own message is not passed on, because it may quote a secret. */
function parse(json: Uint8Array): Required<MirrorRequest> {
  const invalid = new Refusal(ErrorCode.INVALID_REQUEST, `the request must be a JSON object of at most 1 MiB`)
  if (json.length > MAX_REQUEST_SIZE) throw invalid
  try {
    const request = { ...DEFAULTS, ...JSON.parse(new TextDecoder().decode(json)) }
    if (typeof request.name !== 'string') throw invalid
    return request
  } catch (error) {
    throw error instanceof SyntaxError ? invalid : error
  }
}

export const mirrorCalls = [
  serve('check', (mirrors, { settings, login }) => mirrors.check(settings, login ?? {})),
  serve('create', (mirrors, { name, settings, login }) => mirrors.create(name, settings, login ?? {})),
  serve('update', (mirrors, { name, settings, login }) => mirrors.update(name, settings, login)),
  serve('pause', (mirrors, { name }) => mirrors.setPaused(name, true)),
  serve('resume', (mirrors, { name }) => mirrors.setPaused(name, false)),
  serve('promote', (mirrors, { name, topics, force }) => mirrors.promote(name, topics, force)),
  serve('cancelPromotion', (mirrors, { name }) => mirrors.cancelPromotion(name)),
  serve('delete', (mirrors, { name }) => mirrors.delete(name)),
  serve('describe', (mirrors, { name }) => mirrors.describe(name)),
  serve('list', (mirrors) => mirrors.list()),
]
