// Requests to the REST API that served this page. Views use api.ts, which adds the token.

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
type QueryValue = string | number | bigint | boolean | null | undefined
/** Null, undefined and empty values are left out; an array repeats the name. */
export type Query = Readonly<Record<string, QueryValue | readonly QueryValue[]>>

export interface RequestOptions {
  readonly query?: Query
  /** Sent as JSON. */
  readonly body?: unknown
  /** Sent unchanged: a part of a file, or JSON with numbers that JSON.stringify would round. */
  readonly rawBody?: string | Blob
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

export class ApiError extends Error {
  override readonly name = 'ApiError'
  /** 0: no response arrived. */
  readonly status: number
  /** The error code of DMS or of the schema registry, or 0. */
  readonly code: number

  constructor(status: number, code: number, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/** A template tag that percent-encodes each value, for paths of the API and of views: path`/topics/${name}`. */
export function path(parts: TemplateStringsArray, ...values: readonly (string | number | bigint)[]): string {
  return String.raw({ raw: parts }, ...values.map((value) => encodeURIComponent(String(value).toWellFormed())))
}

/** With the leading question mark, or empty. */
export function queryString(query: Query = {}): string {
  const params = new URLSearchParams()
  for (const [name, values] of Object.entries(query)) {
    for (const value of [values].flat()) {
      if (value !== undefined && value !== null && value !== '') params.append(name, String(value))
    }
  }
  return params.size === 0 ? '' : `?${params}`
}

/** For a request that exceeded the user's share of the node. It has had no effect, so it is repeated. */
const MAX_RETRIES = 5

/** Resolves to a successful response. Rejects with ApiError, or with the signal's reason. */
export async function request(method: Method, target: string, options: RequestOptions = {}): Promise<Response> {
  const { query, signal } = options
  const body = options.rawBody ?? (options.body === undefined ? undefined : JSON.stringify(options.body))
  const headers = {
    Accept: 'application/json',
    ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
    ...options.headers,
  }
  // The browser would remove a name `.` or `..` from the path (service/http/router.ts).
  const escaped = target.replace(/\/(?=\.\.?(?:\/|$))/g, '/=')
  for (let retryCount = 0; ; retryCount++) {
    // Relative to the page, so that a proxy can serve both under a path prefix.
    const response = await fetch(`.${escaped}${queryString(query)}`, { method, headers, body, signal }).catch(() => {
      signal?.throwIfAborted()
      throw new ApiError(0, 0, 'The broker cannot be reached.')
    })
    if (response.ok) return response
    const failure = await failureOf(response)
    if (!response.headers.has('X-Milena-Share') || retryCount === MAX_RETRIES) throw failure
    // The random part keeps the requests of one page from returning together.
    const delayMs = 1000 * (Number(response.headers.get('Retry-After')) + Math.random() / 2)
    await new Promise((resolve) => setTimeout(resolve, delayMs))
  }
}

async function failureOf(response: Response): Promise<ApiError> {
  // A proxy's error page is not JSON.
  const isJson = response.headers.get('Content-Type')?.startsWith('application/json')
  const body: { error_code?: string | number; error_msg?: string; message?: string } = isJson
    ? await response.json()
    : {}
  const code = Number(String(body.error_code).replace('DMS.', '')) || 0
  const message = body.error_msg ?? body.message ?? `The request failed with status ${response.status}.`
  return new ApiError(response.status, code, message)
}
