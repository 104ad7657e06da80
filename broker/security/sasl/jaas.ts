// JAAS login configuration, as the value of sasl.jaas.config or as a file:
//
//   entry    ModuleClass required name=word name="quoted text" … ;
//   file     SectionName { entry … } ; …
//
// Comments are Java's. The text holds passwords, so an error gives a position and never quotes it. Source: JaasConfig,
// and the JDK's ConfigFile and StreamTokenizer.

export interface JaasEntry {
  readonly module: string
  readonly options: ReadonlyMap<string, string>
}

export class JaasError extends Error {}

const CONTROL_FLAGS = ['required', 'requisite', 'sufficient', 'optional']
const ESCAPES: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** @throws {JaasError} */
export function parseJaasProperty(text: string): JaasEntry[] {
  const tokens = new Tokens(text)
  const entries: JaasEntry[] = []
  do entries.push(readEntry(tokens))
  while (!tokens.isAtEnd)
  return entries
}

/** The entries by section name. @throws {JaasError} */
export function parseJaasFile(text: string): Map<string, JaasEntry[]> {
  const tokens = new Tokens(text)
  const sections = new Map<string, JaasEntry[]>()
  while (!tokens.isAtEnd) {
    const name = tokens.text('a section name')
    if (sections.has(name)) throw tokens.error('a section name that is not used twice')
    tokens.expect('{')
    const entries: JaasEntry[] = []
    while (!tokens.skip('}')) entries.push(readEntry(tokens))
    tokens.expect(';')
    sections.set(name, entries)
  }
  return sections
}

function readEntry(tokens: Tokens): JaasEntry {
  const module = tokens.text('a login module')
  const flags = `one of ${CONTROL_FLAGS.join(', ')}`
  if (!CONTROL_FLAGS.includes(tokens.text(flags).toLowerCase())) throw tokens.error(flags)
  const options = new Map<string, string>()
  while (!tokens.skip(';')) {
    const name = tokens.text("an option or ';'")
    tokens.expect('=')
    options.set(name, tokens.text('a value'))
  }
  return { module, options }
}

class Tokens {
  readonly #text: string
  /** The start of the next token. */
  #position = 0

  constructor(text: string) {
    this.#text = text
    this.#skipBlanks()
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#text.length
  }

  /** Consumes the punctuation mark if it is next. */
  skip(mark: string): boolean {
    if (this.#text[this.#position] !== mark) return false
    this.#position++
    this.#skipBlanks()
    return true
  }

  expect(mark: string): void {
    if (!this.skip(mark)) throw this.error(`'${mark}'`)
  }

  /** A word or a quoted string. */
  text(expected: string): string {
    const first = this.#text[this.#position]
    const text = first === '"' || first === "'" ? this.#quoted(first) : this.#match(/[\w$.*\u00a0-\uffff-]+/y)
    if (text === null) throw this.error(expected)
    this.#skipBlanks()
    return text
  }

  error(expected: string): JaasError {
    const lines = this.#text.slice(0, this.#position).split('\n')
    return new JaasError(`expected ${expected} near line ${lines.length}, column ${lines.at(-1)!.length + 1}`)
  }

  #quoted(quote: string): string {
    let text = ''
    this.#position++
    for (;;) {
      const character = this.#match(/[^\r\n]/y)
      if (character === null) throw this.error('a closing quote')
      if (character === quote) return text
      text += character === '\\' ? this.#escaped() : character
    }
  }

  #escaped(): string {
    const octal = this.#match(/[0-3][0-7]{2}|[0-7]{1,2}/y)
    if (octal !== null) return String.fromCharCode(Number.parseInt(octal, 8))
    const character = this.#match(/./sy) ?? ''
    return ESCAPES[character] ?? character
  }

  #skipBlanks(): void {
    while (this.#match(/[\s\ufeff]+|\/\/[^\r\n]*|\/\*.*?\*\//sy) !== null);
  }

  #match(sticky: RegExp): string | null {
    sticky.lastIndex = this.#position
    const text = sticky.exec(this.#text)?.[0] ?? null
    this.#position += text?.length ?? 0
    return text
  }
}
