// Short messages about the outcome of an action. An error stays until it is dismissed.

import { signal } from '@preact/signals'
import { messageOf } from '../core/http.ts'
import { Icon } from './icon.tsx'

const VISIBLE_MS = 5000
const LINK_VISIBLE_MS = 15_000
const MAX_TOASTS = 3

interface Toast {
  readonly id: number
  readonly text: string
  readonly tone: 'success' | 'warning' | 'danger'
  /** To what the action has made. */
  readonly link?: { readonly label: string; readonly href: string }
}

const toasts = signal<readonly Toast[]>([])
let nextId = 0

function dismiss(id: number): void {
  toasts.value = toasts.value.filter((one) => one.id !== id)
}

export function toast(text: string, tone: Toast['tone'] = 'success', link?: Toast['link']): void {
  const id = nextId++
  toasts.value = [...toasts.value, { id, text, tone, link }].slice(-MAX_TOASTS)
  if (tone === 'success') setTimeout(() => dismiss(id), link ? LINK_VISIBLE_MS : VISIBLE_MS)
}

export const toastError = (error: unknown): void => toast(messageOf(error), 'danger')

export function clearToasts(): void {
  toasts.value = []
}

export function Toasts() {
  return (
    <div class="toasts" role="status">
      {toasts.value.map(({ id, text, tone, link }) => (
        <div key={id} class={`toast tone-${tone}`}>
          <Icon name={tone} />
          <span>
            {text}{' '}
            {link && (
              <a class="mono" href={link.href}>
                {link.label}
              </a>
            )}
          </span>
          <button type="button" class="button ghost small icon-only" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  )
}
