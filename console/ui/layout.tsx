// The page, and the boxes that arrange its content. They set all spacing, so their children need no margins.

import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { Icon } from './icon.tsx'

interface Parent {
  children?: ComponentChildren
}

export interface PageProps extends Parent {
  title: string
  description?: ComponentChildren
  /** The pages above this one. */
  crumbs?: readonly { label: string; href: string }[]
  /** Shown beside the title. */
  badges?: ComponentChildren
  actions?: ComponentChildren
}

export function Page({ title, description, crumbs, badges, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · Milena`
  }, [title])
  return (
    <div class="page">
      <header class="page-header">
        <div class="page-heading">
          {crumbs && (
            <nav class="crumbs" aria-label="Breadcrumb">
              {crumbs.map(({ label, href }) => (
                <span key={href}>
                  <a href={href}>{label}</a>
                  <Icon name="right" />
                </span>
              ))}
            </nav>
          )}
          <div class="row">
            <h1>{title}</h1>
            {badges}
          </div>
          {description && <p class="muted">{description}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </div>
  )
}

export interface CardProps extends Parent {
  title?: string
  description?: ComponentChildren
  actions?: ComponentChildren
  /** Without padding, for a table or a list. */
  flush?: boolean
}

export function Card({ title, description, actions, flush, children }: CardProps) {
  return (
    <section class={flush ? 'card flush' : 'card'}>
      {(title || actions) && (
        <header class="card-header">
          <div>
            {title && <h2>{title}</h2>}
            {description && <p class="muted">{description}</p>}
          </div>
          {actions && <div class="row">{actions}</div>}
        </header>
      )}
      <div class="card-body">{children}</div>
    </section>
  )
}

/** One below the other. */
export const Stack = ({ tight, children }: Parent & { tight?: boolean }) => (
  <div class={tight ? 'stack tight' : 'stack'}>{children}</div>
)

/** Side by side, wrapping. */
export const Row = ({ children }: Parent) => <div class="row">{children}</div>

/** Filters above a table, aligned at the bottom so that fields with labels and buttons line up. */
export const Toolbar = ({ end, children }: Parent & { end?: ComponentChildren }) => (
  <div class="toolbar">
    {children}
    {end && <div class="row toolbar-end">{end}</div>}
  </div>
)

/** Equal columns, for cards or form fields, which become one column when there is no room. */
export const Columns = ({ children }: Parent) => <div class="columns">{children}</div>

export interface Tab {
  readonly label: string
  readonly href: string
  readonly isCurrent: boolean
  readonly count?: number | string
}

/** Links, so that each tab has a URL. Entries that are false are left out. */
export function Tabs({ label, tabs }: { label: string; tabs: readonly (Tab | false)[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs
        .filter((tab) => tab !== false)
        .map((tab) => (
          <a key={tab.label} href={tab.href} aria-current={tab.isCurrent ? 'page' : undefined}>
            {tab.label}
            {tab.count !== undefined && <span class="count">{tab.count}</span>}
          </a>
        ))}
    </nav>
  )
}

/** A section that is closed at first, such as advanced options. */
export function Disclosure({ summary, open, children }: Parent & { summary: string; open?: boolean }) {
  return (
    <details class="disclosure" open={open}>
      <summary>
        <Icon name="right" />
        {summary}
      </summary>
      <div class="stack">{children}</div>
    </details>
  )
}
