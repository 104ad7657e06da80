// Reads the XML of S3's and STS's responses.

import { parseXml, XmlElement, XmlError } from '@rgrove/parse-xml'

/** null if the bytes are not XML. The parser resolves no entities of a document's own. */
export function rootOf(body: Uint8Array): XmlElement | null {
  try {
    return parseXml(Buffer.from(body).toString()).root
  } catch (error) {
    if (error instanceof XmlError || error instanceof RangeError) return null
    throw error
  }
}

export function childrenOf(element: XmlElement | null | undefined, name: string): XmlElement[] {
  return element?.children.filter((child) => child instanceof XmlElement).filter((child) => child.name === name) ?? []
}

/** The text of the first element at this path. */
export function textAt(element: XmlElement | null | undefined, ...path: readonly string[]): string | undefined {
  return path.reduce((parent, name) => childrenOf(parent, name)[0], element)?.text
}
