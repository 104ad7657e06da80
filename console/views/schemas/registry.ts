// The node's schema registry, and the links to its pages.

import { Subjects } from '../../../client/registry/subjects.ts'
import { api } from '../../core/api.ts'
import { ApiError, path, type Query } from '../../core/http.ts'
import { href } from '../../core/location.ts'

/** `signal` aborts all requests of the result. */
export const registry = (signal?: AbortSignal): Subjects =>
  new Subjects({
    call: (method, target, call) => api(method, `/milena/v1/registry${target}`, { ...call, signal }),
    codeOf: (error) => (error instanceof ApiError ? error.code : null),
  })

export const subjectHref = (subject: string, tab = '', query?: Query): string =>
  href(path`/schemas/${subject}` + (tab && `/${tab}`), query)
