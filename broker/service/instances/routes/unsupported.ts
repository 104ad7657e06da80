// The routes of the cloud's features that have no meaning here. They say so, and change nothing.

import { type Route, route } from '../../http/route.ts'
import type { InstanceContext } from '../context.ts'
import { notSupported } from '../errors.ts'
import { INSTANCE, InstanceParams, v2Paths } from './schemas.ts'

const LISTENS = "an instance listens where the service's nodes do"

const FEATURES = [
  {
    name: 'Smart Connect',
    advice: "run Kafka Connect or MirrorMaker against the instance's address",
    methods: ['GET', 'POST', 'PUT', 'DELETE'],
    paths: ['/connector', '/connector/*', '/delete-connector'],
  },
  { name: 'Cross-VPC access', advice: LISTENS, methods: ['POST'], paths: ['/crossvpc/modify'] },
  { name: 'A public IP address', advice: LISTENS, methods: ['POST', 'PUT'], paths: ['/public-boundwidth'] },
] as const

export const unsupportedRoutes = ({ store }: InstanceContext): Route[] =>
  FEATURES.flatMap(({ name, advice, methods, paths }) =>
    methods.map((method) =>
      route({
        method,
        paths: paths.flatMap((path) => v2Paths(INSTANCE + path)),
        summary: `${name} is not supported: always a 400`,
        access: 'read-only',
        params: InstanceParams,
        responses: {},
        audit: null,
        handle: async ({ caller, params }) => {
          await store.require(caller.project.id, params.instance_id)
          throw notSupported(name, advice)
        },
      }),
    ),
  )
