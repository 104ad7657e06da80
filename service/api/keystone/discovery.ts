// What Keystone's clients read to find their way: version documents, the service catalog and the domain.

import * as Type from 'typebox'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { DOMAIN } from '../../identity/user-store.ts'
import { ById, baseUrl, type IdentityContext, NamedView, NameFilter, notFound, ONE_PAGE, withName } from './common.ts'

/** The path of each type of service. An old Go SDK derives the address of DMS from that of `network`. */
const ENDPOINTS = {
  identity: '/v3',
  dms: '/v1.0',
  dmsv1: '/v1.0/{project}',
  dmsv2: '/v2/{project}',
  kms: '/v1.0',
  kmsv1: '/v1.0/{project}',
  cts: '/v1.0/{project}',
  ctsv2: '/v2.0/{project}',
  ces: '/V1.0/{project}',
  network: '',
  compute: '/compute/v2.1/{project}',
}
const DOMAIN_VIEW = { ...DOMAIN, enabled: true, description: '' }

const Version = Type.Object({ id: Type.String(), status: Type.String() })
export const ServiceCatalog = Type.Array(
  Type.Object({
    type: Type.String(),
    endpoints: Type.Array(Type.Object({ interface: Type.String(), region: Type.String(), url: Type.String() })),
  }),
)

/** Without a project it lacks the services whose URL has one. */
export function serviceCatalog({ services, userStore }: Identity, base: string, projectId: string | undefined) {
  const own = services.config.get('milena.service.region')
  // In the vendor's cloud a project is named REGION or REGION_NAME, so its Go SDK and its Terraform provider look for
  // the endpoints of the region that the name begins with.
  const implied = projectId && userStore.project(projectId)?.value.name.split('_')[0]
  const regions = [...new Set([own, implied || own])]
  return Object.entries(ENDPOINTS).flatMap(([type, path]) => {
    if (projectId === undefined && path.includes('{project}')) return []
    const url = base + path.replace('{project}', projectId ?? '')
    const endpoints = regions.map((region) => {
      const id = region === own ? `${type}-public` : `${type}-public-${region}`
      return { id, interface: 'public', region, region_id: region, url }
    })
    return [{ id: type, type, name: type, endpoints }]
  })
}

const versionAt = (base: string) => ({
  id: 'v3.14',
  status: 'stable',
  links: [{ rel: 'self', href: `${base}/v3/` }],
  'media-types': [{ base: 'application/json', type: 'application/vnd.openstack.identity-v3+json' }],
})

export const discoveryRoutes = ({ identity }: IdentityContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/'],
    summary: 'Lists the versions of the identity API, with Accept: application/json; other requests get the console',
    access: 'public',
    responses: { 300: Type.Object({ versions: Type.Object({ values: Type.Array(Version) }) }) },
    audit: null,
    handle: ({ request }) => jsonResponse(300, { versions: { values: [versionAt(baseUrl(identity, request))] } }),
  }),
  route({
    method: 'GET',
    paths: ['/v3'],
    summary: 'Describes version 3 of the identity API',
    access: 'public',
    responses: { 200: Type.Object({ version: Version }) },
    audit: null,
    handle: ({ request }) => jsonResponse(200, { version: versionAt(baseUrl(identity, request)) }),
  }),
  route({
    method: 'GET',
    paths: ['/v3/auth/catalog'],
    summary: "Lists the URLs of the services for the caller's project",
    access: 'authenticated',
    responses: { 200: Type.Object({ catalog: ServiceCatalog }) },
    audit: null,
    handle: ({ caller, request }) => {
      const catalog = serviceCatalog(identity, baseUrl(identity, request), caller.project?.id)
      return jsonResponse(200, { catalog, ...ONE_PAGE })
    },
  }),
  route({
    method: 'GET',
    paths: ['/v3/domains', '/v3/auth/domains'],
    summary: 'Lists the domains; there is one',
    access: 'authenticated',
    query: NameFilter,
    responses: { 200: Type.Object({ domains: Type.Array(NamedView) }) },
    audit: null,
    handle: ({ query }) =>
      jsonResponse(200, { domains: withName([DOMAIN_VIEW], query.name?.toLowerCase()), ...ONE_PAGE }),
  }),
  route({
    method: 'GET',
    paths: ['/v3/domains/{id}'],
    summary: 'Describes a domain',
    access: 'authenticated',
    params: ById,
    responses: { 200: Type.Object({ domain: NamedView }) },
    audit: null,
    handle: ({ params }) => {
      if (params.id !== DOMAIN.id) throw notFound('domain')
      return jsonResponse(200, { domain: DOMAIN_VIEW })
    },
  }),
]
