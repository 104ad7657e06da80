// Buttons, and links that look like them.

import type { ComponentChildren } from 'preact'
import { useRef } from 'preact/hooks'
import { Icon, type IconName } from './icon.tsx'
import { toast, toastError } from './toast.tsx'

interface Look {
  /** At most one primary button in a view. */
  kind?: 'primary' | 'secondary' | 'danger' | 'ghost'
  small?: boolean
  icon?: IconName
  children?: ComponentChildren
}

export interface ButtonProps extends Look {
  /** A rejection is shown as a toast. */
  onClick?: () => unknown
  type?: 'button' | 'submit'
  disabled?: boolean
  /** Shows a spinner and ignores clicks, but keeps the focus. */
  busy?: boolean
  /** The name and tooltip of a button that has only an icon. */
  label?: string
  /** A tooltip, such as why the button is disabled. */
  title?: string
}

const buttonClass = ({ kind = 'secondary', small, children }: Look): string =>
  `button ${kind}${small ? ' small' : ''}${children === undefined ? ' icon-only' : ''}`

export function Button(props: ButtonProps) {
  const { icon, children, onClick, type = 'button', disabled, busy, label, title } = props
  const click = (event: Event) => (busy ? event.preventDefault() : Promise.resolve(onClick?.()).catch(toastError))
  return (
    <button
      type={type}
      class={buttonClass(props)}
      disabled={disabled}
      aria-busy={busy}
      aria-label={label}
      title={title ?? label}
      onClick={click}
    >
      {busy ? <span class="spinner" /> : icon && <Icon name={icon} />}
      {children}
    </button>
  )
}

export function LinkButton(props: Look & { href: string }) {
  return (
    <a class={buttonClass(props)} href={props.href}>
      {props.icon && <Icon name={props.icon} />}
      {props.children}
    </a>
  )
}

/** Opens the file chooser. */
export function FileButton({ accept, onFile, ...button }: ButtonProps & { accept?: string; onFile(file: File): void }) {
  const input = useRef<HTMLInputElement>(null)
  const choose = () => {
    const file = input.current!.files?.[0]
    if (file !== undefined) onFile(file)
    // Otherwise choosing the same file again raises no event.
    input.current!.value = ''
  }
  return (
    <>
      <Button {...button} onClick={() => input.current!.click()} />
      <input ref={input} type="file" accept={accept} hidden onChange={choose} />
    </>
  )
}

export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }) {
  const copy = async () => {
    if (isSecureContext) await navigator.clipboard.writeText(text)
    else copyWithCommand(text)
    toast('Copied')
  }
  return <Button kind="ghost" small icon="copy" label={label} onClick={copy} />
}

/** A page that is served over plain HTTP has no navigator.clipboard, except on localhost. */
function copyWithCommand(text: string): void {
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', fill)
  const isCopied = document.execCommand('copy')
  document.removeEventListener('copy', fill)
  if (!isCopied) throw new Error('The browser does not allow copying. Select the text instead.')
}
