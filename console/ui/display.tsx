// Small components that show values.

import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { formatRelative, formatTime, NONE } from '../core/format.ts'
import { CopyButton } from './button.tsx'

export type Tone = 'neutral' | 'info' | 'success' | 'warning' | 'danger'

/** `dot` marks a state, as opposed to a kind or a label. */
export function Badge(props: { tone?: Tone; dot?: boolean; title?: string; children: ComponentChildren }) {
  return (
    <span class={`badge tone-${props.tone ?? 'neutral'}${props.dot ? ' dot' : ''}`} title={props.title}>
      {props.children}
    </span>
  )
}

/** A strip of `Stat`s. */
export const Stats = ({ children }: { children: ComponentChildren }) => <div class="stats">{children}</div>

export interface StatProps {
  label: string
  value: ComponentChildren
  hint?: ComponentChildren
  tone?: Tone
  href?: string
}

export function Stat({ label, value, hint, tone, href }: StatProps) {
  const Box = href === undefined ? 'div' : 'a'
  return (
    <Box class="stat" href={href}>
      <span class="stat-label">{label}</span>
      <span class={tone && tone !== 'neutral' ? `stat-value tone-${tone}` : 'stat-value'}>{value}</span>
      {hint && <span class="stat-hint">{hint}</span>}
    </Box>
  )
}

/** Names and values. Entries that are false are left out. */
export function Facts({ facts }: { facts: readonly (readonly [string, ComponentChildren] | false)[] }) {
  return (
    <dl class="facts">
      {facts
        .filter((fact) => fact !== false)
        .map(([name, value], index) => (
          <div key={index}>
            <dt>{name}</dt>
            <dd>{value ?? NONE}</dd>
          </div>
        ))}
    </dl>
  )
}

/** Each token becomes an element, which is too slow for a larger text. */
const MAX_HIGHLIGHTED_LENGTH = 30_000
/** A string's closing quote is optional, so that a text which is not JSON cannot make the search quadratic. */
const JSON_TOKEN = /("(?:[^"\\]|\\.)*"?|-?\d[\d.eE+-]*|\b(?:true|false|null)\b)/

/** Colours the tokens of a text that looks like JSON, without changing a character. */
function highlighted(text: string): ComponentChildren {
  if (text.length > MAX_HIGHLIGHTED_LENGTH || !/^\s*[{[]/.test(text)) return text
  return text.split(JSON_TOKEN).map((part, index, parts) => {
    if (index % 2 === 0) return part
    const kind = !part.startsWith('"') ? 'literal' : /^\s*:/.test(parts[index + 1]!) ? 'name' : 'string'
    return (
      <span key={index} class={`json-${kind}`}>
        {part}
      </span>
    )
  })
}

/** A message body or a command, with a button that copies it. */
export function CodeBlock({ text, label = 'text' }: { text: string; label?: string }) {
  return (
    <div class="code-block">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a long text */}
      <pre tabIndex={0}>{highlighted(text)}</pre>
      <CopyButton text={text} label={`Copy ${label}`} />
    </div>
  )
}

/** Progress or a fill level, from 0 to 1. Without a value it shows activity. `children` is the text beside it. */
export function Progress(props: { label: string; value?: number; tone?: Tone; children?: ComponentChildren }) {
  const { label, value, tone = 'info', children } = props
  return (
    <span class={`progress tone-${tone}`}>
      {value === undefined ? (
        <progress key="activity" aria-label={label} />
      ) : (
        <progress aria-label={label} value={Number.isFinite(value) ? value : 0} />
      )}
      {children !== undefined && <span>{children}</span>}
    </span>
  )
}

/** The current time, renewed every second. */
export function useNow(): number {
  const [, setTick] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setTick((tick) => tick + 1), 1000)
    return () => clearInterval(timer)
  }, [])
  return Date.now()
}

/** Milliseconds since the epoch or an ISO time; `relative` shows "5 min ago" and keeps it current. */
export function Time(props: { value: number | string | null | undefined; relative?: boolean; millis?: boolean }) {
  const { value, relative, millis } = props
  if (value === null || value === undefined) return <span class="muted">{NONE}</span>
  if (relative) return <RelativeTime value={value} />
  return <time title={formatRelative(value)}>{formatTime(value, { millis })}</time>
}

const RelativeTime = ({ value }: { value: number | string }) => (
  <time title={formatTime(value)}>{formatRelative(value, useNow())}</time>
)
