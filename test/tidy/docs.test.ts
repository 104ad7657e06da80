import { existsSync, globSync, readFileSync } from 'node:fs'
import t from 'tap'
import { LOGGERS } from '../../broker/config/loggers.ts'
import { generatedPages } from '../../scripts/generate-docs.ts'
import { files } from './source-files.ts'

const repository = new URL('../../', import.meta.url)
const read = (name: string): string => readFileSync(new URL(name, repository), 'utf8')

t.test('the generated sections are up to date: node scripts/generate-docs.ts', async (t) => {
  for (const [page, text] of await generatedPages()) t.equal(read(page), text, page)
})

t.test('every trap in test/known-traps.md has a test of that name, in that file', async (t) => {
  const root = new URL('../', import.meta.url)
  const names = globSync('**/*.{test,slow}.ts', { cwd: root })
  const tests = new Map(names.map((name) => [name.replace(/\.\w+\.ts$/, ''), name]))
  const rows = read('test/known-traps.md')
    .split('\n')
    .filter((line) => line.startsWith('| ') && !line.startsWith('| Trap'))
  t.ok(rows.length > 40)
  for (const row of rows) {
    let file = ''
    for (const [, piece, path] of row.split('|')[2]!.matchAll(/\*([^*]+)\*|([a-z][a-z0-9/-]+)/g)) {
      if (path !== undefined && tests.has(path)) file = tests.get(path)!
      else if (path?.includes('/')) t.ok(existsSync(new URL(`${path}.ts`, root)), `no test ${path}`)
      if (path !== undefined || piece === undefined) continue
      const url = new URL(file || 'none', root)
      t.ok(existsSync(url) && readFileSync(url, 'utf8').includes(piece), `${file} ${piece}`)
    }
  }
})

/** The anchors that GitHub gives to a page's headings. */
function anchorsOf(page: string): string[] {
  return [...page.matchAll(/^#+ (.+)/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

t.test('every link leads to a file, and to a heading in it', async (t) => {
  const documents = globSync(['*.md', 'docs/README.md', '{docs/*,test,bench}/**/*.md'], { cwd: repository })
  t.ok(documents.length > 10)
  const broken = documents.flatMap((page) =>
    [...read(page).matchAll(/\]\((?!https?:)([^)]+)\)/g)].flatMap(([, target = '']) => {
      const url = new URL(target, new URL(page, repository))
      const isFound =
        existsSync(url) && (url.hash === '' || anchorsOf(readFileSync(url, 'utf8')).includes(url.hash.slice(1)))
      return isFound ? [] : [`${page} → ${target}`]
    }),
  )
  t.strictSame(broken, [])
})

t.test('every page of the manual is linked from its index', async (t) => {
  const unlinked = (index: string, folder: string, prefix: string) =>
    globSync('*.md', { cwd: new URL(folder, repository) }).filter(
      (page) => page !== 'README.md' && !read(index).includes(`](${prefix}${page})`),
    )
  for (const part of ['start', 'guides', 'reference', 'internals']) {
    t.strictSame(unlinked('docs/README.md', `docs/${part}/`, `${part}/`), [])
  }
  t.strictSame(unlinked('docs/internals/decisions/README.md', 'docs/internals/decisions/', ''), [])
})

t.test('docs/reference/logging.md names every logger', async (t) => {
  const page = read('docs/reference/logging.md')
  t.strictSame(
    Object.values(LOGGERS).filter((name) => !page.includes(`\`${name}\``)),
    [],
  )
})

t.test('every log message in docs/reference/logging.md is in the source', async (t) => {
  const source = files(['ts'])
    .filter(({ path }) => !/^(test|bench|scripts)\//.test(path))
    .map(({ text }) => text)
    .join('\n')
  const section = /^## Log messages to act on$(.*?)^## /ms.exec(read('docs/reference/logging.md'))?.[1] ?? ''
  const firstCells = [...section.matchAll(/^\| (`.*?) \|/gm)].map(([, cell = '']) => cell)
  // An ellipsis stands for a variable part, and key=value for a field of the line.
  const phrases = firstCells
    .flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].flatMap(([, message = '']) => message.split('…')))
    .map((phrase) => phrase.trim())
    .filter((phrase) => phrase !== '' && !phrase.includes('='))
  t.ok(phrases.length > 10)
  t.strictSame(
    phrases.filter((phrase) => !source.includes(phrase)),
    [],
  )
})
