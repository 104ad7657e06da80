// Tells the requests of AWS clients from those for the REST API and the console, before either API is loaded.

import type { HttpRequest } from '../../../host/http.ts'

/** Also true of the XML protocol and of other AWS services, so that their clients get an error that they can read. */
export function isAwsRequest({ headers, query }: HttpRequest): boolean {
  return (
    headers['x-amz-target'] !== undefined ||
    headers['authorization']?.startsWith('AWS4-') === true ||
    query.has('Action')
  )
}
