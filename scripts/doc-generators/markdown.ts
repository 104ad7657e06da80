// Markdown for the generators: tables, and the replacement of a page's generated sections.

/** Markdown by the name in the section's `<!-- generated: NAME -->` marker. */
export type Sections = Readonly<Record<string, string>>

const END = '<!-- /generated -->'

export const code = (text: string): string => `\`${text}\``

/** Keeps Markdown from reading characters of a description as markup. */
export const plain = (text: string): string => text.replaceAll(/[*<[]/g, '\\$&')

export function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(columns), `|${'---|'.repeat(columns.length)}`, ...rows.map(line)].join('\n')
}

export function withSections(page: string, sections: Sections): string {
  let text = page
  for (const [name, content] of Object.entries(sections)) {
    const marker = `<!-- generated: ${name} -->`
    const begin = text.indexOf(marker)
    const end = text.indexOf(END, begin)
    if (begin < 0 || end < 0) throw new Error(`the page "${page.split('\n', 1)[0]}" lacks ${marker} … ${END}`)
    text = `${text.slice(0, begin)}${marker}\n${content}\n${text.slice(end)}`
  }
  return text
}
