// The controls above the messages: where to start, in which order, and what to look for.

import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { formatTime } from '../../core/format.ts'
import { setQuery } from '../../core/location.ts'
import { Button } from '../../ui/button.tsx'
import { Form, SearchBox, Segmented, SelectField, TextField } from '../../ui/fields.tsx'
import { Card, Columns, Row, Toolbar } from '../../ui/layout.tsx'
import { clearSelection, isNarrowed, type Selection } from './selection.ts'

const ORDERS = [
  { value: 'newest', label: 'Newest first' },
  { value: 'oldest', label: 'Oldest first' },
]
/** What the panel of filters sets. */
const IN_PANEL = ['offset', 'time', 'key', 'label', 'header_name', 'header_value', 'json_path', 'json_value'] as const

export const partitionOptions = (count: number, noneLabel: string) => [
  { value: '', label: noneLabel },
  ...Array.from({ length: count }, (_, index) => ({ value: String(index), label: `Partition ${index}` })),
]

export function SearchForm(props: { selection: Selection; partitionCount: number; actions: ComponentChildren }) {
  const { selection, partitionCount, actions } = props
  const filterCount = IN_PANEL.filter((name) => selection[name] !== '').length
  const [isOpen, setOpen] = useState(filterCount > 0)
  return (
    <>
      <Toolbar end={actions}>
        <SearchBox label="Search messages" value={selection.text} onChange={(text) => setQuery({ text })} />
        {partitionCount > 1 && (
          <SelectField
            label="Partition"
            hideLabel
            options={partitionOptions(partitionCount, 'All partitions')}
            value={selection.partition}
            onChange={(partition) => setQuery({ partition })}
          />
        )}
        <Segmented
          label="Order"
          options={ORDERS}
          value={selection.order || 'newest'}
          onChange={(order) => setQuery({ order: order === 'newest' ? null : order })}
        />
        <Button icon="filter" onClick={() => setOpen(!isOpen)}>
          {filterCount === 0 ? 'Filters' : `Filters (${filterCount})`}
        </Button>
      </Toolbar>
      {isOpen && <FilterPanel selection={selection} />}
    </>
  )
}

function FilterPanel({ selection }: { selection: Selection }) {
  const shown = () => ({ ...selection, time: selection.time && formatTime(selection.time).replace(' ', 'T') })
  const [draft, setDraft] = useState(shown)
  // A plain effect runs after the fields are shown, and would wipe what has been typed until then.
  useLayoutEffect(() => setDraft(shown()), [JSON.stringify(IN_PANEL.map((name) => selection[name]))])
  const field = (name: (typeof IN_PANEL)[number]) => ({
    value: draft[name],
    onChange: (value: string) => setDraft({ ...draft, [name]: value }),
  })
  const isBackwards = selection.order !== 'oldest'
  const apply = () => {
    // The field has whole seconds, and going backwards includes all of the chosen one.
    const time = draft.time && new Date(draft.time).getTime() + (isBackwards ? 999 : 0)
    setQuery({ ...Object.fromEntries(IN_PANEL.map((name) => [name, draft[name]])), time })
  }
  const start = isBackwards ? 'Up to' : 'Starting at'
  return (
    <Card>
      <Form onSubmit={apply}>
        <Columns>
          <TextField label={`${start} offset`} mono pattern="\d{1,18}" {...field('offset')} />
          <TextField label={`${start} time`} type="datetime-local" step={1} {...field('time')} />
          <TextField label="Key equals" mono {...field('key')} />
          <TextField label="Label" mono {...field('label')} />
        </Columns>
        <Columns>
          <TextField label="Header name" mono {...field('header_name')} />
          <TextField label="Header value equals" mono {...field('header_value')} />
          <TextField
            label="JSON field"
            mono
            placeholder="order.items[0].id"
            required={draft.json_value !== ''}
            {...field('json_path')}
          />
          <TextField label="Field equals" mono {...field('json_value')} />
        </Columns>
        <Row>
          <Button type="submit" icon="search">
            Apply
          </Button>
          {isNarrowed(selection) && (
            <Button kind="ghost" onClick={clearSelection}>
              Clear
            </Button>
          )}
        </Row>
      </Form>
    </Card>
  )
}
