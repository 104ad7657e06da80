import { globSync, readFileSync } from 'node:fs'
import t from 'tap'

const docs = new URL('../../docs/', import.meta.url)

/** Counts as `wc -w` does. */
const writtenWords = (page: string): number =>
  page.replaceAll(/<!-- generated: .*?<!-- \/generated -->/gs, '').match(/\S+/g)?.length ?? 0

t.test('the written words of the manual are counted without its generated sections', async (t) => {
  const section = '<!-- generated: rows -->\n| a | b |\n<!-- /generated -->\n'
  t.equal(writtenWords(`one two\n${section}three\n${section}`), 3)
  let total = 0
  for (const part of ['start', 'guides', 'reference']) {
    const pages = globSync(`${part}/*.md`, { cwd: docs }).map((page) => readFileSync(new URL(page, docs), 'utf8'))
    const count = writtenWords(pages.join('\n'))
    t.ok(count > 0, `docs/${part}: ${count} words`)
    total += count
  }
  t.comment(`The manual has ${total} written words.`)
})
