// SHA-256 for modules that may not import node:crypto.

import { hash } from 'node:crypto'

/** The digest of the text's UTF-8, in hex. */
export const sha256 = (text: string): string => hash('sha256', text)
