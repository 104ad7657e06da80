// Calls of the REST API in the name of the user who is logged in.
//
//   const topic = await api<Topic>('GET', path`/milena/v1/topics/${name}`, { signal })
//   await api('POST', inProject('/queues'), { body: { name } })

import { ApiError, type Method, type RequestOptions, request } from './http.ts'
import { currentSession, refreshSession } from './session.ts'

/** For bodies that are not JSON, or whose numbers must not be rounded. Rejects with ApiError. */
export async function apiResponse(method: Method, target: string, options: RequestOptions = {}): Promise<Response> {
  const headers = { 'X-Auth-Token': currentSession().token, ...options.headers }
  try {
    return await request(method, target, { ...options, headers })
  } catch (error) {
    // A 401 can also mean a wrong old password or a role that was removed. The refresh ends only an expired session.
    if (error instanceof ApiError && error.status === 401) await refreshSession()
    throw error
  }
}

/** Resolves to the parsed body, or to undefined if there is none. Rejects with ApiError. */
export async function api<Body = void>(method: Method, target: string, options?: RequestOptions): Promise<Body> {
  const text = await (await apiResponse(method, target, options)).text()
  return text === '' ? (undefined as Body) : JSON.parse(text)
}

/** `/queues` becomes `/v2/{project_id}/queues`. */
export const inProject = (rest: string, prefix = '/v2'): string => `${prefix}/${currentSession().project?.id}${rest}`
