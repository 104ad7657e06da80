// Light or dark. The stylesheet follows the system unless the root element names a theme.

import { computed, effect, signal } from '@preact/signals'
import { readStored, writeStored } from './storage.ts'

export const THEMES = ['system', 'light', 'dark'] as const
export type Theme = (typeof THEMES)[number]

export const theme = signal<Theme>(THEMES.find((name) => name === readStored('theme')) ?? 'system')

const darkQuery = matchMedia('(prefers-color-scheme: dark)')
const prefersDark = signal(darkQuery.matches)
darkQuery.addEventListener('change', ({ matches }) => {
  prefersDark.value = matches
})

/** For what is drawn on a canvas, which the stylesheet does not reach. */
export const isDark = computed(() => (theme.value === 'system' ? prefersDark.value : theme.value === 'dark'))

effect(() => {
  document.documentElement.dataset['theme'] = theme.value
})

export function setTheme(name: Theme): void {
  theme.value = name
  writeStored('theme', name === 'system' ? null : name)
}
