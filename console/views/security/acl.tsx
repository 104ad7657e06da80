// An ACL as the REST API has it, and what the views about ACLs share.

import type { AclView } from '../../../service/api/milena/security/acls.ts'
import { api } from '../../core/api.ts'
import { href } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Badge, CodeBlock } from '../../ui/display.tsx'
import { Stack, Tabs } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { type Labels, labelOf } from '../topics/queue-resources.tsx'

export const ACLS = '/milena/v1/acls'
export const CLUSTER_NAME = 'kafka-cluster'

/** The forms hold what the user has typed, which the service validates. */
export type Acl = Record<keyof AclView, string>

const CONFIGS = ['describeConfigs', 'alterConfigs']

/** The operations that a broker ever checks, by resource type. */
export const OPERATIONS: Readonly<Record<string, readonly string[]>> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', ...CONFIGS],
  group: ['read', 'delete', 'describe', ...CONFIGS],
  cluster: ['create', 'alter', 'describe', 'clusterAction', 'idempotentWrite', ...CONFIGS],
  transactionalId: ['write', 'describe', 'twoPhaseCommit'],
  delegationToken: ['describe'],
  user: ['createTokens', 'describeTokens'],
}

export const RESOURCE_TYPES = Object.keys(OPERATIONS)

export const operationsOn = (type: string): readonly string[] =>
  RESOURCE_TYPES.includes(type) ? OPERATIONS[type]! : []

/** People often leave out the type. */
export const toPrincipal = (text: string): string => (text.includes(':') ? text.trim() : `User:${text.trim()}`)

export const PermissionBadge = ({ permission }: Pick<Acl, 'permission'>) => (
  <Badge tone={permission === 'allow' ? 'success' : 'danger'}>{permission}</Badge>
)

export function ResourcePattern({ acl, labels }: { acl: Acl; labels?: Labels }) {
  const { resource_type, resource_name, pattern_type } = acl
  if (resource_type === 'cluster') return <>the cluster</>
  const label = labelOf(resource_name, labels)
  if (label !== resource_name) {
    return (
      <span title={`${pattern_type} ${resource_name}`}>
        {resource_type} of <span class="strong">{label}</span>
      </span>
    )
  }
  const isPrefixed = pattern_type === 'prefixed'
  if (!isPrefixed && resource_name === '*') return <>every {resource_type}</>
  return (
    <>
      {isPrefixed ? `every ${resource_type} that begins with` : resource_type} <span class="mono">{resource_name}</span>
    </>
  )
}

export const AclSentence = ({ acl }: { acl: Acl }) => (
  <span>
    <PermissionBadge permission={acl.permission} /> <span class="mono">{acl.principal}</span> from{' '}
    {acl.host === '*' ? 'any host' : <span class="mono">{acl.host}</span>} to{' '}
    <span class="strong">{acl.operation}</span> on <ResourcePattern acl={acl} />
  </span>
)

export const AclTabs = ({ current }: { current: 'list' | 'why' }) => (
  <Tabs
    label="ACL views"
    tabs={[
      { label: 'All ACLs', href: href('/acls'), isCurrent: current === 'list' },
      { label: 'Why was I refused?', href: href('/acls/why'), isCurrent: current === 'why' },
    ]}
  />
)

export const useAuthorizer = () =>
  useResource(
    (signal) => api<{ authorizer_enabled: boolean; principal: string }>('GET', '/milena/v1/session', { signal }),
    [],
  )

export const NoAuthorizer = ({ principal }: { principal: string }) => (
  <Notice tone="warning" title="No authorizer is configured">
    <Stack tight>
      <p>
        Every Kafka client that can connect may do everything, and ACLs can be neither listed nor changed. To enforce
        them, restart each node with these properties, and add the nodes' own principals to the super users.
      </p>
      <CodeBlock
        label="the properties"
        text={`authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=${principal}`}
      />
    </Stack>
  </Notice>
)
