// A table with sorting, paging, selection and rows that open. It brings its own frame, and fits in a flush Card too.
// On a phone each row becomes a block: its first column is the heading, and the others follow with their titles.

import { type ComponentChildren, Fragment } from 'preact'
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { formatNumber } from '../core/format.ts'
import type { List } from '../core/list.ts'
import { Button } from './button.tsx'
import { Icon } from './icon.tsx'
import { EmptyState } from './states.tsx'

export interface Column<Row> {
  readonly title: string
  cell(row: Row): ComponentChildren
  /** The value of `list.sort` that orders by this column. */
  readonly sort?: string
  /**
   * number: right-aligned, and sorted from the largest. actions: at the right, with a hidden title. fill: takes the
   * remaining width and cuts its text to one line, or on a phone to three. narrow: as small as its content.
   * shrinks: has room for `length` monospace characters, but cuts its text if the column that fills needs the space.
   * wraps: takes the remaining width, and shows its whole text.
   */
  readonly kind?: 'number' | 'actions' | 'fill' | 'narrow' | 'shrinks' | 'wraps'
  readonly length?: number
  /** For a first column whose values say nothing without the title, such as the numbers of partitions. */
  readonly needsTitle?: boolean
}

export interface TableProps<Row> {
  label: string
  /** Entries that are false are left out. */
  columns: readonly (Column<Row> | false)[]
  rows: readonly Row[]
  rowKey(row: Row): string | number
  /** Shown without rows. A search without matches has a standard text. */
  empty?: ComponentChildren
  /** With `total`, the table has a pager. */
  list?: List
  total?: number
  /** Adds check boxes. The keys are those of `rowKey`, as strings. A row that leaves is no longer selected. */
  selection?: { readonly keys: ReadonlySet<string>; onChange(keys: Set<string>): void }
  /** Lets each row open, to show this below it. */
  details?(row: Row): ComponentChildren
  /** Called for a click on a row. The row must also have a link that does the same, for the keyboard. */
  onOpen?(row: Row): void
  /** Such as a "Load more" button. */
  footer?: ComponentChildren
}

function withKeys(keys: ReadonlySet<string>, changed: readonly string[], isIncluded: boolean): Set<string> {
  const result = new Set(keys)
  for (const key of changed) result[isIncluded ? 'add' : 'delete'](key)
  return result
}

/** A name and up to two numbers fit side by side on any screen. */
const fitsPhone = <Row,>(columns: readonly Column<Row>[]): boolean =>
  columns.length <= 3 && columns.slice(1).every(({ kind }) => kind === 'number' || kind === 'actions')

function Cell<Row>({ column, row, isFirst }: { column: Column<Row>; row: Row; isFirst: boolean }) {
  const { title, kind } = column
  const content = column.cell(row)
  // A bare number cannot serve as the heading of a block.
  const needsTitle = isFirst
    ? (column.needsTitle ?? (kind === 'number' || typeof content === 'number'))
    : kind !== 'actions'
  return (
    <td class={isFirst ? `first ${kind ?? ''}` : kind} data-title={needsTitle ? title : undefined}>
      {content}
    </td>
  )
}

export function Table<Row>(props: TableProps<Row>) {
  const { label, rows, list, total, selection, details, onOpen, footer } = props
  const columns = props.columns.filter((column) => column !== false)
  const keys = rows.map((row) => String(props.rowKey(row)))
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set())

  // A deletion or an old link can leave the offset beyond the last page.
  useEffect(() => {
    if (list === undefined || total === undefined || list.offset === 0 || list.offset < total) return
    list.setOffset(Math.max(0, Math.ceil(total / list.limit) - 1) * list.limit)
  }, [total, list?.offset])

  useLayoutEffect(() => {
    const shown = keys.filter((key) => selection?.keys.has(key))
    if (selection !== undefined && shown.length < selection.keys.size) selection.onChange(new Set(shown))
  })

  const checkbox = (name: string, changed: readonly string[]) => {
    const isChecked = changed.every((key) => selection!.keys.has(key))
    const change = () => selection!.onChange(withKeys(selection!.keys, changed, !isChecked))
    return <input type="checkbox" aria-label={name} checked={isChecked} onChange={change} />
  }
  const toggle = (key: string) => setOpened(withKeys(opened, [key], !opened.has(key)))
  const open = details ? (row: Row) => toggle(String(props.rowKey(row))) : onOpen
  const onRowClick = (row: Row) => (event: MouseEvent) => {
    const isControl = (event.target as Element).closest('a, button, input, select, label, dialog, [popover]') !== null
    if (!isControl && getSelection()?.isCollapsed) open?.(row)
  }

  const table = (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a wide table
    <div class="table-scroll" tabIndex={0}>
      <table aria-label={label} class={fitsPhone(columns) ? undefined : 'stacks'}>
        <thead>
          <tr>
            {selection && <td class="control">{checkbox('Select all', keys)}</td>}
            {details && <td class="control" />}
            {columns.map((column) => (
              <Heading key={column.title} column={column} list={list} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => {
            const key = keys[index]!
            const isOpen = details !== undefined && opened.has(key)
            return (
              <Fragment key={key}>
                <tr class={open && (isOpen ? 'opens open' : 'opens')} onClick={open && onRowClick(row)}>
                  {selection && <td class="control">{checkbox(`Select ${key}`, [key])}</td>}
                  {details && (
                    <td class="control">
                      <button
                        type="button"
                        class="button ghost small icon-only"
                        aria-label={`Details of ${key}`}
                        aria-expanded={isOpen}
                        onClick={() => toggle(key)}
                      >
                        <Icon name={isOpen ? 'down' : 'right'} />
                      </button>
                    </td>
                  )}
                  {columns.map((column, position) => (
                    <Cell key={column.title} column={column} row={row} isFirst={position === 0} />
                  ))}
                </tr>
                {isOpen && (
                  <tr class="details">
                    <td colSpan={columns.length + (selection ? 2 : 1)}>
                      <div class="stack">{details(row)}</div>
                    </td>
                  </tr>
                )}
              </Fragment>
            )
          })}
        </tbody>
      </table>
    </div>
  )
  return (
    <div class="table">
      {rows.length > 0 ? table : <NoRows list={list} empty={props.empty} />}
      {list && total !== undefined && total > list.limit && <Pager list={list} total={total} />}
      {footer && <div class="table-footer">{footer}</div>}
    </div>
  )
}

function NoRows({ list, empty }: { list: List | undefined; empty: ComponentChildren }) {
  if (!list?.search) return <>{empty ?? <EmptyState icon="queue" title="Nothing here" />}</>
  const clear = <Button onClick={() => list.setSearch('')}>Clear the search</Button>
  return <EmptyState icon="search" title={`Nothing matches “${list.search}”`} action={clear} />
}

function Heading<Row>({
  column: { title, sort, kind, length },
  list,
}: {
  column: Column<Row>
  list: List | undefined
}) {
  if (sort === undefined || list === undefined) {
    return (
      <th scope="col" class={kind} style={{ '--length': length }}>
        <span class={kind === 'actions' ? 'visually-hidden' : undefined}>{title}</span>
      </th>
    )
  }
  const order = list.sort === sort ? list.order : undefined
  const next = order === 'asc' || (order === undefined && kind === 'number') ? 'desc' : 'asc'
  return (
    <th scope="col" class={kind} aria-sort={order && `${order}ending`}>
      <button type="button" onClick={() => list.setSort(sort, next)}>
        {title}
        <Icon name={order === undefined ? 'select' : order === 'asc' ? 'up' : 'down'} />
      </button>
    </th>
  )
}

function Pager({ list: { offset, limit, setOffset }, total }: { list: List; total: number }) {
  const end = Math.min(offset + limit, total)
  return (
    <div class="table-footer">
      <span class="muted" aria-live="polite">
        {formatNumber(offset + 1)}–{formatNumber(end)} of {formatNumber(total)}
      </span>
      <div class="row">
        <Button small icon="left" disabled={offset === 0} onClick={() => setOffset(Math.max(0, offset - limit))}>
          Previous
        </Button>
        <Button small disabled={end >= total} onClick={() => setOffset(end)}>
          Next
          <Icon name="right" />
        </Button>
      </div>
    </div>
  )
}
