// Modal dialogs. A dialog is open while it is rendered: {isCreating && <FormDialog … onClose={…} />}.

import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useAction } from '../core/resource.ts'
import { Button } from './button.tsx'
import { TextField } from './fields.tsx'
import { ErrorNotice } from './states.tsx'
import { toastError } from './toast.tsx'

/** Opens the element as a modal, and focuses its first field. core/focus.ts gives the focus back. */
export function useModal() {
  const ref = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = ref.current!
    dialog.showModal()
    dialog.querySelector<HTMLElement>(':is(input, select, textarea):not(:disabled, [hidden], [type=radio])')?.focus()
  }, [])
  return ref
}

export interface DialogProps {
  title: string
  description?: ComponentChildren
  /** `side` is a full-height panel at the right, for the details of a row. */
  size?: 'normal' | 'wide' | 'side'
  onClose(): void
  footer?: ComponentChildren
  children?: ComponentChildren
}

export function Dialog(props: DialogProps & { onSubmit?: () => unknown }) {
  const { title, description, size = 'normal', onClose, onSubmit, footer, children } = props
  const id = useId()
  const submit = (event: Event) => {
    event.preventDefault()
    event.stopPropagation()
    onSubmit?.()
  }
  const content = (
    <>
      <div class="dialog-header">
        <div>
          <h2 id={id}>{title}</h2>
          {description && <p class="muted">{description}</p>}
        </div>
        <Button kind="ghost" small icon="close" label="Close" onClick={onClose} />
      </div>
      <div class="dialog-body stack" tabIndex={onSubmit ? undefined : 0}>
        {children}
      </div>
      {footer && <div class="dialog-footer">{footer}</div>}
    </>
  )
  return (
    <dialog ref={useModal()} class={`dialog ${size}`} aria-labelledby={id} onClose={onClose}>
      {onSubmit ? (
        <form class="dialog-content" onSubmit={submit}>
          {content}
        </form>
      ) : (
        <div class="dialog-content">{content}</div>
      )}
    </dialog>
  )
}

export interface FormDialogProps extends Omit<DialogProps, 'footer'> {
  submitLabel: string
  /** For a dialog in which "Cancel" could be taken for its action. */
  closeLabel?: string
  /** The dialog shows a rejection, and closes on success unless the result is `'keep-open'`. */
  onSubmit(): unknown
  canSubmit?: boolean
  danger?: boolean
}

export function FormDialog({
  submitLabel,
  closeLabel = 'Cancel',
  onSubmit,
  canSubmit = true,
  danger,
  children,
  ...dialog
}: FormDialogProps) {
  const isOpen = useRef(true)
  useLayoutEffect(
    () => () => {
      isOpen.current = false
    },
    [],
  )
  const action = useAction(async () => {
    try {
      if ((await onSubmit()) !== 'keep-open' && isOpen.current) dialog.onClose()
    } catch (error) {
      // The user can close the dialog while its request is in flight.
      if (isOpen.current) throw error
      toastError(error)
    }
  })
  const footer = (
    <>
      <ErrorNotice error={action.error} />
      <Button onClick={dialog.onClose}>{closeLabel}</Button>
      <Button type="submit" kind={danger ? 'danger' : 'primary'} busy={action.isBusy} disabled={!canSubmit}>
        {submitLabel}
      </Button>
    </>
  )
  return (
    <Dialog {...dialog} footer={footer} onSubmit={() => canSubmit && action.run()}>
      {children}
    </Dialog>
  )
}

export interface ConfirmProps extends Pick<DialogProps, 'title' | 'size' | 'onClose' | 'children'> {
  /** What the user has to type, in the field "Type NAME to confirm". */
  name: string
  confirmLabel: string
  onConfirm(): unknown
}

/** For an action that cannot be undone. `children` say what is lost. */
export function ConfirmByName({ name, confirmLabel, onConfirm, children, ...dialog }: ConfirmProps) {
  const [typed, setTyped] = useState('')
  const isConfirmed = typed.trim() === name.trim()
  return (
    <FormDialog {...dialog} danger submitLabel={confirmLabel} canSubmit={isConfirmed} onSubmit={onConfirm}>
      {children}
      <TextField
        label={`Type ${name} to confirm`}
        richLabel={
          <>
            Type <code>{name}</code> to confirm
          </>
        }
        mono
        value={typed}
        onChange={setTyped}
      />
    </FormDialog>
  )
}
