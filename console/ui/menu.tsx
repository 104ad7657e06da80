// A button that opens a list of actions. The list is a popover, so a table's scroll box does not clip it.

import type { ComponentChildren } from 'preact'
import { useId, useRef, useState } from 'preact/hooks'
import { Icon, type IconName } from './icon.tsx'
import { toastError } from './toast.tsx'

export interface MenuItem {
  readonly label: string
  readonly icon?: IconName
  /** A rejection is shown as a toast. */
  onSelect(): unknown
  readonly danger?: boolean
  /** Makes the item one of a set of choices. */
  readonly isChecked?: boolean
}

export interface MenuProps {
  /** The name of the list, and of a button without content, such as "Actions for orders". */
  label: string
  /** Entries that are false are left out; with none left there is no button. */
  items: readonly (MenuItem | 'separator' | false)[]
  /** The button's content and class, instead of three dots. */
  children?: ComponentChildren
  class?: string
}

const GAP = 4

function place(list: HTMLElement, button: HTMLElement): void {
  const anchor = button.getBoundingClientRect()
  list.style.minWidth = `${Math.max(anchor.width, 180)}px`
  const { width, height } = list.getBoundingClientRect()
  const fitsBelow = anchor.bottom + GAP + height <= innerHeight
  list.style.top = `${Math.max(GAP, fitsBelow ? anchor.bottom + GAP : anchor.top - GAP - height)}px`
  list.style.left = `${Math.max(GAP, anchor.right - width)}px`
}

export function Menu({ label, items, children, class: className = 'button ghost small icon-only' }: MenuProps) {
  const id = useId()
  const button = useRef<HTMLButtonElement>(null)
  const list = useRef<HTMLDivElement>(null)
  const [isOpen, setOpen] = useState(false)
  const shown = items.filter((item) => item !== false)
  if (shown.every((item) => item === 'separator')) return null

  const toggle = (event: Event) => {
    // The default action would open the list before it can be measured and placed.
    event.preventDefault()
    if (!list.current!.togglePopover()) return
    place(list.current!, button.current!)
    list.current!.querySelector('button')?.focus()
  }
  const close = () => {
    list.current!.hidePopover()
    button.current!.focus()
  }
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Tab') return close()
    const buttons = [...list.current!.querySelectorAll('button')]
    const index = buttons.findIndex((one) => one.matches(':focus'))
    const next = { ArrowDown: (index + 1) % buttons.length, ArrowUp: index - 1, Home: 0, End: -1 }[event.key]
    if (next === undefined) return
    event.preventDefault()
    buttons.at(next)?.focus()
  }
  const select = (item: MenuItem) => {
    close()
    Promise.resolve(item.onSelect()).catch(toastError)
  }
  return (
    <>
      <button
        ref={button}
        type="button"
        class={className}
        aria-label={children === undefined ? label : undefined}
        aria-haspopup="menu"
        aria-expanded={isOpen}
        popovertarget={id}
        onClick={toggle}
      >
        {children ?? <Icon name="more" />}
      </button>
      <div
        ref={list}
        id={id}
        class="menu"
        popover="auto"
        role="menu"
        aria-label={label}
        onKeyDown={onKeyDown}
        onToggle={(event) => setOpen(event.newState === 'open')}
      >
        {shown.map((item, index) =>
          item === 'separator' ? <hr key={index} /> : <Item key={index} item={item} onClick={() => select(item)} />,
        )}
      </div>
    </>
  )
}

function Item({ item: { label, icon, danger, isChecked }, onClick }: { item: MenuItem; onClick(): void }) {
  const role =
    isChecked === undefined
      ? ({ role: 'menuitem' } as const)
      : ({ role: 'menuitemradio', 'aria-checked': isChecked } as const)
  return (
    <button type="button" {...role} class={danger ? 'tone-danger' : undefined} onClick={onClick}>
      {icon && <Icon name={icon} />}
      <span>{label}</span>
      {isChecked && <Icon name="check" />}
    </button>
  )
}
