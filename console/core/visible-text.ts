// Shows as escapes the characters by which a user's text could pass for another: U+202E makes `txt.exe` of `exe.txt`.
// Only what is drawn changes, so forms and requests keep the text as it is.

import { options } from 'preact'

/** Controls other than tab and line ends, and the characters that embed, override or isolate a direction. */
const DECEPTIVE = /[^\P{Cc}\t\n\r]|[\u202a-\u202e\u2066-\u2069]/gu

/** Within a JSON string, the result parses to the same text. */
export const visibleText = (text: string): string =>
  text.replace(DECEPTIVE, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`)

/** Applies `visibleText` to every text node that is rendered from now on. */
export function renderVisibleText(): void {
  const previous = options.vnode
  const visible = (child: unknown): unknown =>
    typeof child === 'string' ? visibleText(child) : Array.isArray(child) ? child.map(visible) : child
  options.vnode = (vnode) => {
    const props: { children?: unknown } = vnode.props
    if (typeof vnode.type === 'string' && props.children !== undefined) props.children = visible(props.children)
    previous?.(vnode)
  }
}
