// Keeps the keyboard's place when the focused element is removed, moved or disabled, as when a row leaves its list or a
// dialog closes. A browser would go on at the top of the page.

/** The element and the boxes around it. A row is followed by its neighbours, but no control stands in for another. */
function placesOf(element: Element | null): Element[] {
  if (element === null || element === document.body) return []
  const neighbours = element.matches('tr') ? [element.nextElementSibling, element.previousElementSibling] : []
  const outer = element.matches('dialog') ? [] : placesOf(element.parentElement)
  return [element, ...neighbours.filter((row) => row !== null), ...outer]
}

function tryFocus(element: Element): boolean {
  if (!(element instanceof HTMLElement) || !element.isConnected) return false
  const isBox = element.tabIndex < 0 && !element.hasAttribute('tabindex')
  if (isBox) element.tabIndex = -1
  element.focus({ preventScroll: true })
  if (isBox) element.addEventListener('blur', () => element.removeAttribute('tabindex'), { once: true })
  return document.activeElement === element && !element.matches(':disabled')
}

export function keepFocus(): void {
  let places: Element[] = []
  addEventListener('focusin', ({ target }) => {
    if (!(target instanceof Element)) return
    const dialog = target.closest('dialog')
    const behind = dialog === null ? [] : places.filter((place) => place.isConnected && !dialog.contains(place))
    places = [...placesOf(target), ...behind]
  })
  const restore = (changes: MutationRecord[]) => {
    const [focused] = places
    const active = document.activeElement
    if (focused === undefined || (active !== document.body && !active?.matches(':disabled'))) return
    const isRemoved = changes.some(({ removedNodes }) => [...removedNodes].some((node) => node.contains(focused)))
    if (isRemoved || !focused.isConnected || focused.matches(':disabled')) places.some(tryFocus)
  }
  new MutationObserver(restore).observe(document.body, {
    subtree: true,
    childList: true,
    attributeFilter: ['disabled'],
  })
}
