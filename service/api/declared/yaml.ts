// Parses the YAML of a resource file, and finds the lines of its values. Every scalar stays text: the field decides its
// type, so `"3"` is a count, `no` is a name, and a 64-bit config keeps its digits.

import { isAlias, isMap, isNode, isScalar, isSeq, LineCounter, type Node, parseAllDocuments, type YAMLMap } from 'yaml'
import { decodeBytes } from '../../../host/config-file.ts'
import { isObject } from '../../../protocol/json.ts'
import { type Path, ResourceFileError } from './mistakes.ts'

/** Nested aliases multiply, so a small file could otherwise expand to gigabytes. */
const MAX_EXPANDED_MIB = 16
/** What a value counts in addition to its text. */
const VALUE_SIZE = 16
const MAX_DEPTH = 64
/** Tools write these, as yq does before a merge key. They say nothing that the field does not. */
const STANDARD_TAG = /^(!|tag:yaml\.org,2002:(str|int|float|bool|null|timestamp|map|seq|merge))$/
const TAB_WIDTHS = [2, 4, 8]

export interface ParsedYaml {
  /** Strings, arrays and objects; null for an empty value. */
  readonly value: unknown
  /** For a value that is missing or merged in, the line of the nearest value around it. */
  lineOf(path: Path): number
}

/** Throws ResourceFileError. */
export function parseYaml(fileName: string, bytes: Buffer): ParsedYaml {
  const refusal = (line: number, text: string) => new ResourceFileError(fileName, [{ line, text }])
  const text = decodeBytes(bytes)
    .replace(/\r\n?/g, '\n')
    .replace(/^\ufeff+/gm, '')
    // Text that is copied from a web page has no-break spaces where YAML needs plain ones.
    .replace(/^[ \u00a0-]+|:\u00a0/gm, (syntax) => syntax.replaceAll('\u00a0', ' '))
  const unreadable = text.split('\n').findIndex((line) => /[\0\cZ\ufffd]/.test(line))
  if (unreadable >= 0) throw refusal(unreadable + 1, 'the text is neither UTF-8 nor UTF-16 with a byte order mark')

  const asWritten = parse(text)
  const { documents, errors, lines, source } =
    asWritten.errors.length > 0 ? (withoutTabs(text) ?? asWritten) : asWritten
  const [error] = errors
  if (error !== undefined) {
    const fence = text.split('\n').findIndex((line) => line.startsWith('```'))
    if (fence >= 0) throw refusal(fence + 1, 'remove the lines with ```, which belong to Markdown')
    const reason = error.code === 'RESOURCE_EXHAUSTION' ? 'it is nested too deeply' : error.message
    // After an empty value, the library places a repeated key at the end of the line before it.
    const skipped = error.code === 'DUPLICATE_KEY' ? source.slice(error.pos[0]).search(/\S|$/) : 0
    throw refusal(lines.linePos(error.pos[0] + skipped).line, `invalid YAML: ${reason}`)
  }
  const lineAt = (node: unknown) => lines.linePos((isNode(node) && node.range?.[0]) || 0).line
  // Templates leave empty documents around their separators.
  const [document, second] = documents.filter(({ contents }) => contents !== null && !isNull(contents))
  if (second !== undefined) throw refusal(lines.linePos(second.range[0]).line, 'the file must be one document')
  const lineOf = (path: Path): number => {
    let node: unknown = document?.contents
    let place = node
    for (const step of path) {
      const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && key.value === step) : undefined
      node = isSeq(node) ? node.items[Number(step)] : pair?.value
      place = pair?.key ?? node ?? place
    }
    return lineAt(place)
  }
  return { value: expand(document?.contents, (node, reason) => refusal(lineAt(node), reason)), lineOf }
}

const isPlain = (node: unknown, pattern: RegExp): boolean =>
  isScalar(node) && node.type === 'PLAIN' && !node.tag?.endsWith(':str') && pattern.test(String(node.value))
const isNull = (node: unknown): boolean =>
  isPlain(node, /^(|~|null)$/) || (isScalar(node) && !!node.tag?.endsWith(':null'))
const isMergeKey = (node: unknown): boolean => isPlain(node, /^<<$/)

/** Resolves aliases and merges. The library can limit only the number of aliases, and its errors have no lines. */
function expand(root: unknown, refusal: (node: unknown, reason: string) => Error): unknown {
  const anchors = new Map<string, { value: unknown; size: number }>()
  let size = 0

  function valueOfNode(node: unknown, depth: number): unknown {
    if (!isNode(node)) return null
    if (depth > MAX_DEPTH) throw refusal(node, `the file is nested more than ${MAX_DEPTH} levels deep`)
    if (node.tag !== undefined && !STANDARD_TAG.test(node.tag)) {
      throw refusal(node, 'this tag is not supported; put text that begins with ! in quotes')
    }
    const before = size
    const value = contentOf(node, depth + 1)
    if (size > MAX_EXPANDED_MIB * 1024 ** 2) {
      throw refusal(node, `with its aliases written out, the file is larger than ${MAX_EXPANDED_MIB} MiB`)
    }
    if (node.anchor !== undefined) anchors.set(node.anchor, { value, size: size - before })
    return value
  }

  function contentOf(node: Node, depth: number): unknown {
    if (isAlias(node)) {
      const anchored = anchors.get(node.source)
      if (anchored === undefined) throw refusal(node, 'this alias has no anchor that ends before it; put a * in quotes')
      size += anchored.size
      return anchored.value
    }
    size += VALUE_SIZE + (isScalar(node) ? String(node.value).length : 0)
    if (isScalar(node)) return isNull(node) ? null : String(node.value)
    return isSeq(node) ? node.items.map((item) => valueOfNode(item, depth)) : membersOf(node, depth)
  }

  /** The mapping's own members win over merged ones, and of those the earlier win. */
  function membersOf({ items }: YAMLMap, depth: number): object {
    const members = new Map<string, unknown>()
    for (const pair of items) {
      const [key, value] = [valueOfNode(pair.key, depth), valueOfNode(pair.value, depth)]
      if (typeof key !== 'string')
        throw refusal(pair.key, 'a key must be text; fill in a {{ template }} or put it in quotes')
      if (!isMergeKey(pair.key)) {
        members.set(key, value)
        continue
      }
      for (const merged of [value].flat()) {
        if (!isObject(merged)) throw refusal(pair.key, '<< takes a mapping or a list of mappings, such as <<: *name')
        for (const [name, member] of Object.entries(merged)) if (!members.has(name)) members.set(name, member)
      }
    }
    return Object.fromEntries(members)
  }

  return valueOfNode(root, 0)
}

function parse(text: string) {
  const lines = new LineCounter()
  const documents = parseAllDocuments(text, {
    schema: 'failsafe',
    merge: false,
    resolveKnownTags: false,
    uniqueKeys: (a, b) => isScalar(a) && isScalar(b) && a.value === b.value && !isMergeKey(a),
    // A pretty error quotes the file, in which somebody may have written a secret.
    prettyErrors: false,
    lineCounter: lines,
  })
  // `expand` checks the tags.
  const warnings = documents.flatMap((one) => one.warnings).filter(({ code }) => code !== 'TAG_RESOLVE_FAILED')
  return {
    documents: [...documents],
    errors: [...documents.flatMap((one) => one.errors), ...warnings],
    lines,
    source: text,
  }
}

/** YAML forbids indenting with tabs. They are accepted if all the usual widths that give valid YAML agree. */
function withoutTabs(text: string): ReturnType<typeof parse> | null {
  if (!text.includes('\t')) return null
  const toSpaces = (indentation: string, width: number) =>
    indentation.split('\t').reduce((done, part) => done + ' '.repeat(width - (done.length % width)) + part)
  const valid = TAB_WIDTHS.map((width) => parse(text.replace(/^[ \t-]+/gm, (one) => toSpaces(one, width)))).filter(
    ({ errors }) => errors.length === 0,
  )
  const readings = new Set(
    valid.map(({ documents }) => documents.map((one) => one.toString({ verifyAliasOrder: false })).join()),
  )
  return readings.size === 1 ? valid[0]! : null
}
