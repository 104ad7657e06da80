// The certificate that the clients of an instance have to trust.

import { ApiFailure, badRequest } from '../../../http/failure.ts'
import { type Route, route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { INSTANCE_ERROR } from './errors.ts'
import { allPaths, INSTANCE, InstanceParams } from './schemas.ts'

const PEM = 'application/x-pem-file'

export const certificateRoute = ({ store, authority }: InstanceContext): Route =>
  route({
    method: 'GET',
    paths: allPaths(`${INSTANCE}/certificate`),
    summary: "Downloads the certificates of the authorities behind an instance's TLS: two during a rotation",
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: PEM },
    audit: null,
    handle: async ({ caller, params }) => {
      const { protocol } = await store.require(caller.project.id, params.instance_id)
      if (protocol !== 'SASL_SSL') throw badRequest(INSTANCE_ERROR.saslOff, 'The instance does not use TLS.')
      const certificate = await authority.certificateForClients()
      if (certificate === null) {
        const message = "The instance has the operator's certificate, from an authority that clients know already."
        throw new ApiFailure(404, INSTANCE_ERROR.unknownResource, message)
      }
      const headers = { 'Content-Type': PEM, 'X-Content-Type-Options': 'nosniff' }
      return { status: 200, headers, body: [Buffer.from(certificate)] }
    },
  })
