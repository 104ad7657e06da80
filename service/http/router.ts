// Finds the route of a request.

import FindMyWay from 'find-my-way'
import type { HttpRequest } from '../../host/http.ts'
import { ApiFailure, DMS_ERROR } from './failure.ts'
import type { Route } from './route.ts'

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const
/** As long as the request line can be, so that a long parameter gets its route's own error. */
const MAX_PARAM_LENGTH = 16 * 1024

/** URL parsers remove the segments `.` and `..`, however they are encoded, so such names are sent as `=.` and `=..`. */
const DOT_SEGMENT = /\/=(?=\.\.?(?:\/|$))/g

export interface Match {
  readonly route: Route
  readonly params: Readonly<Record<string, string | undefined>>
  /** Names the call in the audit record of a denial. */
  readonly api: string
  /** The call changes nothing that its handler would check the caller's rights for. */
  readonly isRead: boolean
  /** If the body names the operation: the match that replaces this one once the body is read. Throws ApiFailure. */
  forBody?(body: Uint8Array): Match
  /** If the input is not JSON: reads it as a value of the route's schema. Throws ApiFailure. */
  decode?(request: HttpRequest, body: Uint8Array): unknown
}

export class RestRouter {
  readonly #tree = FindMyWay({
    ignoreTrailingSlash: true,
    ignoreDuplicateSlashes: true,
    maxParamLength: MAX_PARAM_LENGTH,
  })

  constructor(routes: readonly Route[]) {
    for (const route of routes) {
      for (const path of route.paths) this.#tree.on(route.method, path.replace(/\{(\w+)\}/g, ':$1'), () => {}, route)
    }
  }

  /** Throws ApiFailure. */
  find({ method, path }: Pick<HttpRequest, 'method' | 'path'>): Match {
    const known = method === 'HEAD' ? 'GET' : METHODS.find((one) => one === method)
    const found = known && this.#tree.find(known, path.replace(DOT_SEGMENT, '/'))
    // In a project a GET may lock messages, which a HEAD would never deliver.
    const isRefused = method === 'HEAD' && found?.params['project_id'] !== undefined
    if (found && !isRefused) {
      return { route: found.store, params: found.params, api: `REST ${method}`, isRead: known === 'GET' }
    }
    const allowed = METHODS.filter((other) => this.#tree.find(other, path) !== null).join(', ')
    if (allowed === '') throw new ApiFailure(404, DMS_ERROR.unknownUrl, 'The URL does not exist; see /openapi.json.')
    throw new ApiFailure(405, DMS_ERROR.unknownUrl, `The URL takes only ${allowed}.`, { Allow: allowed })
  }
}
