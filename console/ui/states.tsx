// Loading, error and empty states.

import type { ComponentChildren } from 'preact'
import { ApiError, messageOf } from '../core/http.ts'
import type { Resource } from '../core/resource.ts'
import { Button } from './button.tsx'
import { Icon, type IconName } from './icon.tsx'

export interface NoticeProps {
  tone?: 'info' | 'success' | 'warning' | 'danger'
  title?: string
  action?: ComponentChildren
  children?: ComponentChildren
}

export function Notice({ tone = 'info', title, action, children }: NoticeProps) {
  return (
    <div class={`notice tone-${tone}`} role={tone === 'danger' ? 'alert' : undefined}>
      <Icon name={tone} />
      <div class="notice-text">
        {title && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
      {action}
    </div>
  )
}

/** Nothing if there is no error. */
export const ErrorNotice = ({ error }: { error: unknown }) =>
  error ? <Notice tone="danger">{messageOf(error)}</Notice> : null

export interface EmptyStateProps {
  icon: IconName
  title: string
  /** What the thing is for, and the first step. */
  children?: ComponentChildren
  action?: ComponentChildren
}

export function EmptyState({ icon, title, children, action }: EmptyStateProps) {
  return (
    <div class="empty">
      <span class="empty-icon">
        <Icon name={icon} />
      </span>
      <p class="empty-title">{title}</p>
      {children && <div class="empty-text">{children}</div>}
      {action && <div class="row">{action}</div>}
    </div>
  )
}

export function Loading() {
  return (
    <div class="loading" role="status" aria-label="Loading" aria-busy="true">
      <span />
      <span />
      <span />
    </div>
  )
}

const TryAgain = ({ resource }: { resource: Resource<unknown> }) => (
  <Button small icon="refresh" busy={resource.isLoading} onClick={resource.reload}>
    Try again
  </Button>
)

/** A warning above data that could not be refreshed; otherwise nothing. */
export const OutOfDate = ({ resource }: { resource: Resource<unknown> }) =>
  resource.error ? (
    <Notice tone="warning" action={<TryAgain resource={resource} />}>
      This may be out of date. {messageOf(resource.error)}
    </Notice>
  ) : null

/** Shows a placeholder, the error, or the data. */
export function Loaded<Data>(props: { resource: Resource<Data>; children: (data: Data) => ComponentChildren }) {
  const { resource } = props
  const { data, error } = resource
  if (data === undefined)
    return error ? <Failure error={error} retry={<TryAgain resource={resource} />} /> : <Loading />
  return (
    <>
      <OutOfDate resource={resource} />
      {props.children(data)}
    </>
  )
}

function Failure({ error, retry }: { error: unknown; retry: ComponentChildren }) {
  const status = error instanceof ApiError ? error.status : 0
  const title = { 403: 'Access denied', 404: 'Not found' }[status] ?? 'This could not be loaded'
  return (
    <div role="alert">
      <EmptyState icon={status === 403 ? 'lock' : status === 404 ? 'search' : 'warning'} title={title} action={retry}>
        {messageOf(error)}
      </EmptyState>
    </div>
  )
}
