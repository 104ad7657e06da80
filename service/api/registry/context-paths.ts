// A client whose registry URL ends in /contexts/NAME works in that context without knowing of contexts.

import { qualified } from '../../../schemas/contexts.ts'
import type { Route } from '../../http/route.ts'
import { notFound } from './responses.ts'

/** The same route below /contexts/NAME, where the subjects in its path and its query belong to that context. */
export const inContext = (route: Route): Route => ({
  ...route,
  paths: route.paths.map((path) => `/contexts/{context}${path}`),
  handle(call) {
    const [params, query] = [Object(call.params), Object(call.query)]
    const name = /^:?\.?([^:]*):?$/.exec(params.context)?.[1]
    if (name === undefined) throw notFound()
    const within = (text = '') => qualified(text.replace(/^:\*:/, ''), `:.${name}:`)
    return route.handle({
      ...call,
      params: { ...params, subject: within(params.subject) },
      query: { ...query, subject: within(query.subject), subjectPrefix: within(query.subjectPrefix) },
    })
  },
})
