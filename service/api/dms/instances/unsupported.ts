// The routes of the cloud's features that have no meaning here. They say so, and change nothing.

import { type Route, route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { notSupported } from './errors.ts'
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

/** The examples of Terraform's provider create these beside an instance. */
const NETWORK_PATHS = ['/v2.0/security-groups', '/v2.0/floatingips', '/v1/{project_id}/vpcs']

export const unsupportedRoutes = (context: InstanceContext): Route[] => [...featureRoutes(context), ...networkRoutes()]

const networkRoutes = (): Route[] =>
  (['GET', 'POST'] as const).map((method) =>
    route({
      method,
      paths: NETWORK_PATHS,
      summary: 'Networks are not supported: always a 400',
      access: 'authenticated',
      responses: {},
      audit: null,
      handle: () => {
        const advice = 'give an instance any UUID as its VPC, subnet and security group, which are only labels'
        throw notSupported('A VPC, security group or floating IP address', advice)
      },
    }),
  )

const featureRoutes = ({ store }: InstanceContext): Route[] =>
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
