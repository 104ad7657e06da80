// The empty state of a list that ACLs filter. It cannot know whether they hide anything.

import { api } from '../../core/api.ts'
import { useResource } from '../../core/resource.ts'
import { EmptyState, type EmptyStateProps, Loaded } from '../../ui/states.tsx'

interface Caller {
  readonly principal: string
  readonly authorizer_enabled: boolean
  readonly super_user: boolean
}

/** `noun` is a plural, such as "groups". */
export function EmptyOrHidden({ noun, ...empty }: EmptyStateProps & { noun: string }) {
  const caller = useResource((signal) => api<Caller>('GET', '/milena/v1/session', { signal }), [])
  return (
    <Loaded resource={caller}>
      {({ principal, authorizer_enabled, super_user }) =>
        authorizer_enabled && !super_user ? (
          <EmptyState {...empty} title={`No ${noun} that you may see`}>
            ACLs decide which {noun} are listed for <span class="mono">{principal}</span>, so there may be others. An
            administrator can allow Describe on them.
          </EmptyState>
        ) : (
          <EmptyState {...empty} />
        )
      }
    </Loaded>
  )
}
