// Form fields. Each is controlled: it takes a `value`, and reports every change through `onChange`.

import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { keepLineEnds, withLineFeeds } from '../core/line-ends.ts'
import { Button } from './button.tsx'
import { Icon } from './icon.tsx'

interface FieldProps<Value> {
  label: string
  /** The label's text with markup, such as a name in a `code` element. */
  richLabel?: ComponentChildren
  /** Keeps the label for screen readers only, as in a toolbar or a table cell. */
  hideLabel?: boolean
  value: Value
  onChange(value: Value): void
  hint?: ComponentChildren
  /** Marks the field as invalid, and replaces the hint. */
  error?: string | null | false
  required?: boolean
  disabled?: boolean
}

function useField<Value>({ label, richLabel, hideLabel, hint, error, required, disabled }: FieldProps<Value>) {
  const id = useId()
  const note = error || hint
  const control = {
    id,
    required,
    disabled,
    'aria-invalid': error ? true : undefined,
    'aria-describedby': note ? `${id}-note` : undefined,
  }
  const wrap = (input: ComponentChildren) => (
    <div class="field">
      <label for={id} class={hideLabel ? 'visually-hidden' : undefined}>
        {richLabel ?? label}
      </label>
      {input}
      {note && (
        <p id={`${id}-note`} class={error ? 'field-note tone-danger' : 'field-note'}>
          {note}
        </p>
      )}
    </div>
  )
  return { control, wrap }
}

export interface TextFieldProps extends FieldProps<string> {
  /** The value is text for every type, so that a half-typed number is not lost. */
  type?: 'text' | 'password' | 'number' | 'datetime-local'
  placeholder?: string
  mono?: boolean
  min?: number
  max?: number
  step?: number | 'any'
  minLength?: number
  maxLength?: number
  pattern?: string
  autocomplete?: 'username' | 'current-password' | 'new-password'
  suggestions?: readonly string[]
}

export function TextField(props: TextFieldProps) {
  const { value, onChange, type = 'text', placeholder, mono, min, max, step, minLength, maxLength, pattern } = props
  const { control, wrap } = useField(props)
  // An input would drop the line ends at the first edit. The text area stays without them, so that it keeps the focus.
  const hasLines = useRef(false)
  hasLines.current ||= /[\r\n]/.test(value)
  if (hasLines.current) return <TextArea {...props} rows={3} />
  const listId = props.suggestions && `${control.id}-list`
  return wrap(
    <>
      <input
        {...control}
        {...{ value, placeholder, min, max, step, minLength, maxLength, pattern }}
        // Preact's types tie each input type to its ARIA roles, and accept no union of types.
        type={type as 'text'}
        list={listId as string}
        class={mono ? 'input mono' : 'input'}
        autocomplete={props.autocomplete ?? 'off'}
        autocapitalize="off"
        spellcheck={false}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
      {props.suggestions && (
        <datalist id={listId}>
          {props.suggestions.map((text) => (
            <option key={text} value={text} />
          ))}
        </datalist>
      )}
    </>,
  )
}

export function TextArea(props: FieldProps<string> & { rows?: number; placeholder?: string; mono?: boolean }) {
  const { control, wrap } = useField(props)
  return wrap(
    <textarea
      {...control}
      class={props.mono ? 'input mono' : 'input'}
      rows={props.rows ?? 6}
      placeholder={props.placeholder}
      spellcheck={false}
      value={withLineFeeds(props.value)}
      onInput={(event) => props.onChange(keepLineEnds(props.value, event.currentTarget.value))}
    />,
  )
}

export type Option<Value> = Value | { readonly value: Value; readonly label: string }

const labelled = <Value extends string>(option: Option<Value>) =>
  typeof option === 'string' ? { value: option, label: option } : option

export function SelectField<Value extends string>(props: FieldProps<Value> & { options: readonly Option<Value>[] }) {
  const { control, wrap } = useField(props)
  const options = props.options.map(labelled)
  return wrap(
    <span class="select">
      <select
        {...control}
        class="input"
        value={props.value}
        onChange={(event) => props.onChange(options[event.currentTarget.selectedIndex]!.value)}
      >
        {options.map(({ value, label }) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
      <Icon name="down" />
    </span>,
  )
}

export function Checkbox({ label, hint, value, onChange, disabled }: FieldProps<boolean>) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={value} disabled={disabled} onChange={() => onChange(!value)} />
      <span>
        {label}
        {hint && <span class="field-note">{hint}</span>}
      </span>
    </label>
  )
}

/** A choice among two to four short options. The label is for screen readers. */
export function Segmented<Value extends string>(props: FieldProps<Value> & { options: readonly Option<Value>[] }) {
  const name = useId()
  return (
    <div class="segmented" role="radiogroup" aria-label={props.label}>
      {props.options.map(labelled).map(({ value, label }) => (
        <label key={value}>
          <input
            type="radio"
            name={name}
            checked={value === props.value}
            disabled={props.disabled}
            onChange={() => props.onChange(value)}
          />
          {label}
        </label>
      ))}
    </div>
  )
}

const TYPING_PAUSE_MS = 200

/** Reports its text after a pause in typing. The key `/` focuses it. */
export function SearchBox({ label, value, onChange }: Pick<FieldProps<string>, 'label' | 'value' | 'onChange'>) {
  const [draft, setDraft] = useState<string | null>(null)
  const report = useRef(onChange)
  report.current = onChange
  useEffect(() => {
    if (draft === null) return
    const timer = setTimeout(() => {
      report.current(draft)
      setDraft((latest) => (latest === draft ? null : latest))
    }, TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [draft])
  return (
    <div class="search-box">
      <Icon name="search" />
      <input
        type="search"
        class="input"
        aria-label={label}
        placeholder={label}
        spellcheck={false}
        value={draft ?? value}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
    </div>
  )
}

export interface Pair {
  readonly name: string
  readonly value: string
}

/** Names and values, such as headers. `noun` names one of them. Pairs with an empty name are reported too. */
export function PairsField({
  label,
  noun,
  value: pairs,
  onChange,
  hint,
}: FieldProps<readonly Pair[]> & { noun: string }) {
  return (
    <fieldset class="field">
      <legend>{label}</legend>
      {pairs.map((pair, index) => (
        <div key={index} class="pair">
          {(['name', 'value'] as const).map((part) => (
            <TextField
              key={part}
              label={`${part === 'name' ? 'Name' : 'Value'} of ${noun} ${index + 1}`}
              hideLabel
              mono
              placeholder={part}
              value={pair[part]}
              onChange={(text) => onChange(pairs.with(index, { ...pair, [part]: text }))}
            />
          ))}
          <Button
            kind="ghost"
            icon="close"
            label={`Remove ${noun} ${index + 1}`}
            onClick={() => onChange(pairs.toSpliced(index, 1))}
          />
        </div>
      ))}
      <div>
        <Button small icon="plus" onClick={() => onChange([...pairs, { name: '', value: '' }])}>
          Add {noun}
        </Button>
      </div>
      {hint && <p class="field-note">{hint}</p>}
    </fieldset>
  )
}

/** Fields one below the other; Enter submits. For a form in a dialog there is FormDialog. */
export function Form({ onSubmit, children }: { onSubmit(): unknown; children: ComponentChildren }) {
  const submit = (event: Event) => {
    event.preventDefault()
    onSubmit()
  }
  return (
    <form class="stack" onSubmit={submit}>
      {children}
    </form>
  )
}
