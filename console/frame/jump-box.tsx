// The box of Ctrl-K, which finds pages and resources by name.

import { useEffect, useState } from 'preact/hooks'
import { messageOf } from '../core/http.ts'
import { href, navigate } from '../core/location.ts'
import { pause, useResource } from '../core/resource.ts'
import { useModal } from '../ui/dialog.tsx'
import { Icon, type IconName } from '../ui/icon.tsx'
import { AREAS } from '../views/areas.ts'
import { isAllowed, navigationEntries } from './routing.ts'

const TYPING_PAUSE_MS = 100
const MAX_RESULTS_PER_KIND = 6

interface Result {
  readonly label: string
  readonly href: string
  readonly kind: string
  readonly icon: IconName
}

/** One source that fails does not hide the results of the others. */
async function findResources(text: string, signal: AbortSignal) {
  const sources = text === '' ? [] : AREAS.flatMap(({ jump = [] }) => jump).filter(({ needs }) => isAllowed(needs))
  await pause(TYPING_PAUSE_MS, signal)
  const outcomes = await Promise.allSettled(
    sources.map(async ({ kind, icon, find }) =>
      (await find(text, signal)).slice(0, MAX_RESULTS_PER_KIND).map((found) => ({ ...found, kind, icon })),
    ),
  )
  return {
    text,
    results: outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : [])),
    failure: outcomes.find((outcome) => outcome.status === 'rejected'),
  }
}

export function JumpBox({ onClose }: { onClose(): void }) {
  const [typed, setTyped] = useState('')
  const [chosen, setChosen] = useState(0)
  const text = typed.trim()
  const { data } = useResource((signal) => findResources(text, signal), [text])
  const pages = navigationEntries().map(({ label, icon, path }) => ({ label, icon, href: href(path), kind: 'Page' }))
  const results: Result[] = [...pages, ...(data?.results ?? [])].filter(({ label }) =>
    label.toLowerCase().includes(text.toLowerCase()),
  )
  const active = Math.min(chosen, results.length - 1)
  useEffect(() => {
    document.getElementById(`jump-${active}`)?.scrollIntoView({ block: 'nearest' })
  }, [active])

  const open = (result: Result) => {
    onClose()
    navigate(result.href)
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (results.length === 0 || event.isComposing) return
    if (event.key === 'Enter') open(results[active]!)
    else if (event.key === 'ArrowDown') setChosen((active + 1) % results.length)
    else if (event.key === 'ArrowUp') setChosen((active + results.length - 1) % results.length)
    else return
    event.preventDefault()
  }
  const noResults = data?.text === text ? 'Nothing has that name.' : 'Searching…'
  return (
    <dialog ref={useModal()} class="dialog jump" aria-label="Jump to" closedby="any" onClose={onClose}>
      <div class="jump-input">
        <Icon name="search" />
        <input
          type="text"
          role="combobox"
          aria-label="Page or resource"
          aria-controls="jump-results"
          aria-expanded={results.length > 0}
          aria-activedescendant={active < 0 ? undefined : `jump-${active}`}
          placeholder="Jump to a page, topic, queue or group"
          autocomplete="off"
          spellcheck={false}
          value={typed}
          onInput={(event) => {
            setTyped(event.currentTarget.value)
            setChosen(0)
          }}
          onKeyDown={onKeyDown}
        />
        <kbd>Esc</kbd>
      </div>
      <div id="jump-results" role="listbox" aria-label="Results" hidden={results.length === 0}>
        {results.map((result, index) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the input handles the keys
          <div
            key={result.href}
            id={`jump-${index}`}
            role="option"
            tabIndex={-1}
            aria-selected={index === active}
            onPointerMove={() => setChosen(index)}
            onClick={() => open(result)}
          >
            <Icon name={result.icon} />
            <span class="truncate">{result.label}</span>
            <small>{result.kind}</small>
          </div>
        ))}
      </div>
      <p class="jump-status" role="status">
        {data?.failure ? messageOf(data.failure.reason) : results.length === 0 ? noResults : null}
      </p>
    </dialog>
  )
}
